#!/usr/bin/env bash
# Unpacks the distribution's source of Lua 5.1, which a build for another processor than x86-64 needs
# (src/machine/script_lua_core.c). Needs dpkg-dev. The settings and lists of apt stay as they are.
# Usage: deps/lua-source.sh [DIR]     /usr/local/src/lua5.1, where configure looks; nothing is done if DIR is there
set -euo pipefail
dir=${1:-/usr/local/src/lua5.1}
[ ! -d "$dir" ] || exit 0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mkdir -p "$work/sources" "$work/lists/partial"
for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.{list,sources}; do
    [ ! -r "$file" ] ||
        sed -E '/^deb-src/d; s/^deb\b/deb-src/; s/^Types:.*/Types: deb-src/' "$file" >"$work/sources/${file##*/}"
done
apt=(apt-get -q -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$work/sources"
    -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work" -o "APT::Sandbox::User=$(id -un)")
"${apt[@]}" update || true # a third party's repository may have no sources
(cd "$work" && "${apt[@]}" source lua5.1)
mkdir -p "$(dirname "$dir")"
mv "$work"/lua5.1-*/ "$dir"
