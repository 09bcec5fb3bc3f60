#!/bin/sh
#  operator-tools.sh DIRECTORY: downloads Prometheus, HAProxy, restic and the Kubernetes schemas into it,
#  unless they are there. The Debian packages are only unpacked, because installing them would start services.
#  SPDX-License-Identifier: MPL-2.0
set -e
folder=${1:?a folder is missing}
schemas="kubernetes-validate==1.37.0"
packages="prometheus haproxy restic"
python=${TEST_PYTHON:-/usr/bin/python3}
contents="$packages $schemas $("$python" --version)"
[ "$(cat "$folder/installed" 2>/dev/null)" != "$contents" ] || exit 0
rm -rf "$folder"
mkdir -p "$folder"
cd "$folder"
for package in $packages; do
    apt-get download "$package" || { apt-get update && apt-get download "$package"; }
    dpkg -x "$package"_*.deb .
    rm "$package"_*.deb
done
ln -s ../sbin/haproxy usr/bin/haproxy
"$python" -m pip --disable-pip-version-check --quiet install --target python "$schemas"
echo "$contents" > installed
