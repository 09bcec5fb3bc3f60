#!/bin/sh
#  check-versions.sh: every package has the version in configure.ac. Prints that version if they all agree.
#  SPDX-License-Identifier: MPL-2.0
cd "${srcdir:-.}" || exit 1

#  version_in FILE PREFIX: the first version that follows this pattern at the start of a line
version_in ()
{
    sed -n "s/^$2\([0-9][0-9A-Za-z.~+-]*\).*/\1/p" "$1" | head -n 1
}

#  compare FILE PREFIX
compare ()
{
    found=$(version_in "$1" "$2")
    if [ -z "$found" ] || [ "$found" != "$version" ]; then
        echo "$1 has version '$found', but configure.ac has '$version'; make them the same" >&2
        failed=1
    fi
}

version=$(version_in configure.ac 'AC_INIT(\[zgrid\], \[')
failed=0
compare debian/changelog 'zgrid ('
compare clients/python/pyproject.toml 'version = "'
compare clients/python/zgrid/__init__.py '__version__ = "'
compare clients/node/package.json '  "version": "'
compare clients/java/pom.xml '  <version>'
compare clients/java/README.md '.*zgrid-client<\/artifactId><version>'
compare packaging/kubernetes/zgrid.yaml ' *image: zgrid:'
compare packaging/kubernetes/backup.yaml ' *image: zgrid:'
compare packaging/kubernetes/restore.yaml ' *image: zgrid:'
[ $failed -eq 0 ] && echo "$version"
