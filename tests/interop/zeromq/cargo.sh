#!/bin/sh
#  cargo.sh FOLDER ARGUMENT...: runs cargo on examples/rust, with Debian's crates and without the network. It
#  works on a copy in FOLDER/rust, because cargo writes a lock file next to the manifest.
#  SPDX-License-Identifier: MPL-2.0
set -e
copy=${1:?the directory is missing}/rust
shift
mkdir -p "$copy/.cargo"
for name in Cargo.toml client.rs rustfmt.toml; do
    source=$(dirname "$0")/../../../examples/rust/$name
    cmp -s "$source" "$copy/$name" || cp -f "$source" "$copy"
done
cd "$copy"
cat > .cargo/config.toml <<'CONFIG'
source.crates-io.replace-with = "debian"
source.debian.directory = "/usr/share/cargo/registry"
net.offline = true
profile.dev.debug = false
CONFIG
exec cargo "$@"
