#!/bin/sh
#  check_configure: configure finds Lua 5.1 under each of its names, and names all missing libraries at once.
#  It rejects an old compiler, and finds a newer one.
#  On a system without apt, ./quickstart names the missing tools, and otherwise goes on to configure.
#  SPDX-License-Identifier: MPL-2.0
. "${ZGRID_SOURCE:-.}/tests/system/zgridd.sh"
source=$(realpath "$ZGRID_SOURCE")
if [ -e "$source/config.status" ] || ! pkg-config --exists lua5.1; then
    echo "needs Lua 5.1 as Debian installs it, and a separate build directory"
    exit 77
fi

#  pkg-config sees only this copy of the system's files, from which the test removes some.
mkdir "$folder/pc" "$folder/build" "$folder/bin" "$folder/copy" "$folder/copy/tools"
for directory in $(pkg-config --variable pc_path pkg-config | tr : ' '); do
    cp -nL "$directory"/*.pc "$folder/pc" 2> /dev/null
done
export PKG_CONFIG_LIBDIR="$folder/pc" PKG_CONFIG_PATH=
mv "$folder/pc/lua5.1.pc" "$folder/lua.pc"

#  lua_module NAME VERSION: prints the Lua that zgrid.pc requires if only that one is installed.
lua_module ()
{
    rm -f "$folder"/pc/lua*.pc "$folder/build/zgrid.pc"
    sed "s/^Version:.*/Version: $2/" "$folder/lua.pc" > "$folder/pc/$1.pc"
    (cd "$folder/build" && "$source/configure" -q --no-create > /dev/null 2>&1 \
        && ./config.status -q zgrid.pc include/zgrid_version.h)
    grep '^Requires.private:' "$folder/build/zgrid.pc" | grep -o 'lua[^ ]*' || echo none
}
for name in lua-5.1 lua51 lua; do
    is "Lua 5.1 as $name" "$name" "$(lua_module $name 5.1.5)"
done
is "Lua 5.4 as lua" none "$(lua_module lua 5.4.6)"
header=$folder/build/include/zgrid_version.h
is "the version numbers" "$(sed -n 's/.*ZGRID_VERSION "\(.*\)"/\1/p' "$header")" \
    "$(sed -n 's/.*ZGRID_VERSION_[A-Z]* \([0-9]\)/\1/p' "$header" | paste -sd .)"

#  ---- Compilers. The old one is the real one with its version changed
. "$source/tools/steps.sh"
compiler=$(command -v "$(find_compiler)")
mkdir "$folder/old"
version="-w -U__GNUC__ -D__GNUC__=12 -U__clang_major__ -D__clang_major__=14"
for name in gcc cc gcc-16 clang; do
    printf '#!/bin/sh\nexec "%s" %s "$@"\n' "$compiler" "$version" > "$folder/old/$name"
done
printf '#!/bin/sh\nexec "%s" "$@"\n' "$compiler" > "$folder/old/clang-22"
chmod +x "$folder"/old/*
run env -C "$folder/build" CC="$folder/old/gcc" "$source/configure" -q --no-create
is "an old compiler: exit status" 1 "$code"
is "an old compiler" 1 "$(err | grep -c 'needs GCC 16, Clang 22 or later')"
run env -C "$folder/build" -u CC PATH="$folder/old:$PATH" "$source/configure" --no-create --disable-server
is "an old default compiler: exit status" 0 "$code"
is "an old default compiler" 1 "$(grep -c "^CC='clang-22" "$folder/build/config.log")"

#  ---- quickstart, with a PATH that has neither apt nor make
cp "$source/quickstart" "$folder/copy"
cp "$source/tools/steps.sh" "$folder/copy/tools"
printf '#!/bin/sh\nexec "%s/configure" "$@"\n' "$source" > "$folder/copy/configure"
chmod +x "$folder/copy/configure"
ln -s /usr/bin/* "$folder/bin"
ln -sf "$folder/old/clang-22" "$folder/bin"
rm -f "$folder"/bin/dpkg* "$folder"/bin/apt* "$folder/bin/make"
run env PATH="$folder/bin" "$folder/copy/quickstart"
is "without make: exit status" 1 "$code"
is "without make" "    make" "$(out | tail -n 1)"

ln -s "$(command -v make)" "$folder/bin"
rm "$folder/pc/libczmq.pc" "$folder/pc/jansson.pc"
run env PATH="$folder/bin" "$folder/copy/quickstart"
is "without two libraries: exit status" 1 "$code"
is "without two libraries" 1 "$(out | grep -c 'libraries are missing: libczmq >= 4.2, jansson$')"
sum_up
