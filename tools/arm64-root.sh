#!/bin/sh
#  arm64-root.sh DIRECTORY: unpacks Debian's ARM64 packages of zgrid's libraries there, as the system root for
#  a cross compiler and qemu-user. DIRECTORY/pkg-config finds them. apt gets a private state directory, so the
#  machine's own packages and architectures stay as they are.
#  SPDX-License-Identifier: MPL-2.0
set -e
. "$(dirname "$0")/steps.sh"
root=$(realpath -m "${1:?usage: arm64-root.sh DIRECTORY}")
packages="$(build_packages | tr ' ' '\n' | grep -e '-dev$' | paste -sd ' ') check libgcc-12-dev"
[ "$(cat "$root/installed" 2> /dev/null)" != "$packages" ] || exit 0

arm64_apt ()
{
    apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o Dir::State="$root/apt" \
        -o Dir::State::status="$root/apt/status" -o Dir::Cache="$root/apt" "$@"
}

mkdir -p "$root/apt/lists/partial" "$root/apt/archives/partial"
: > "$root/apt/status"
arm64_apt update || echo "some package lists are missing; trying with the others"
#  shellcheck disable=SC2086
arm64_apt install -y --download-only --no-install-recommends $packages
for file in "$root"/apt/archives/*.deb; do
    dpkg -x "$file" "$root"
done
rm -r "$root/apt"

#  Absolute links would lead out of the directory, to this machine's own libraries.
find "$root" -type l -lname '/*' | while read -r link; do
    ln -sfnr "$root$(readlink "$link")" "$link"
done

cat > "$root/pkg-config" << END
#!/bin/sh
export PKG_CONFIG_SYSROOT_DIR="$root" PKG_CONFIG_PATH=
export PKG_CONFIG_LIBDIR="$root/usr/lib/aarch64-linux-gnu/pkgconfig:$root/usr/share/pkgconfig"
exec pkg-config "\$@"
END
chmod +x "$root/pkg-config"
echo "$packages" > "$root/installed"
