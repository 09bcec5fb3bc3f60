#!/bin/sh
#  check-levels.sh: the source knows only the newest format level and the one before it (ADR 25). A feature
#  of an older level is always on, so its tests must be deleted when the next level is opened.
#  SPDX-License-Identifier: MPL-2.0
cd "${srcdir:-.}" || exit 1
newest=$(sed -n 's/^#define VIEW_LEVEL \([0-9]*\).*/\1/p' src/core/cluster/view/view.h)
if [ -z "$newest" ] || ! grep -q '^enum {' src/core/protocol/feature.h; then
    echo "nothing to look at: no VIEW_LEVEL, or no list of features"
    exit 1
fi
failed=0

#  report MESSAGE: fails with the message if standard input has any line
report ()
{
    ! grep . || { echo "$1" && false; }
}

view=src/core/cluster/view
{
    grep -n '^ *FEATURE_[A-Z_]* = ' src/core/protocol/feature.h | grep -v "= $newest,"
    grep -nE '^(VIEW|MEMBER)_FIELD' $view/view_field.def | grep -vE "\([0-9]+, (0|$newest),"
    grep -n '^MAP_SETTING' $view/map_setting.def | grep -vE "\([a-z0-9_]+, [a-z_]+, (0|$newest),"
} | report "every cluster has these now: delete the features and their tests, and give the fields level 0" \
    || failed=1

#  These files convert or refuse what older releases stored and sent.
exempt='^src/core/data/old_formats/|^src/core/cluster/membership/admission\.c:'
grep -rnE --include='*.[ch]' '[.>]level *(<|<=|>|>=|==|!=) *[1-9]' src | grep -vE "$exempt" \
    | report "compare a format level only with a feature, VIEW_LEVEL or VIEW_LEVEL_OLDEST" || failed=1
names="(format|from|below|before|at|needs?) level [1-$((newest - 2))]\>|releases? 0\.[0-9]"
grep -rniIE --exclude-dir=node_modules --exclude-dir=target "$names" src include clients \
    | grep -vE "$exempt" \
    | report "only src/core/data/old_formats may name a release or an old format level" || failed=1
exit $failed
