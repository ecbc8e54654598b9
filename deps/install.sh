#!/usr/bin/env bash
# Installs what AvowDB is built and tested with: packages of the distribution (on arm64 also its source of Lua), and GCC 16 if it
# is missing: the distribution's, else by deps/compiler.sh. Node.js 26 must be there. Does nothing, quietly, when all is there.
# Usage: deps/install.sh [--test | --lint | --ccache | --redis | --ship | --deb | --debian | --dashboard | --browser]
#   --test       what the tests of the server need, too
#   --lint       only the linters of utils/lint/run
#   --ccache     only the compiler cache
#   --redis      a redis-server to compare with and to copy from
#   --ship       what packages and containers are made and tested with, too
#   --deb        what the Debian package is made and tested with, too
#   --debian     only what makes another Debian to test in
#   --dashboard  only looks for Node.js, which the dashboard is built with
#   --browser    that, and the browser that it is tested in
set -euo pipefail

build="gcc make autoconf automake pkg-config libevent-dev libhiredis-dev libjson-c-dev librocksdb-dev
       liblz4-dev libmpfr-dev libssl-dev libcmocka-dev libjemalloc-dev liblua5.1-0-dev openssl redis-tools"
test_only="python3 python3-redis iproute2 tcl tcl-tls dpkg-dev mandoc bsdextrautils haproxy curl"
deb_only="build-essential debhelper debootstrap systemd iproute2 python3"
ship_only="$deb_only podman podman-compose
           netavark iptables aardvark-dns runc buildah prometheus python3-kubernetes python3-yaml apt-utils"
NODE_MIN=26 GCC_MIN=16

need_node() {
    local found
    found=$(node --version 2>/dev/null) || found=none
    [[ $found =~ ^v([0-9]+) ]] && [ "${BASH_REMATCH[1]}" -ge $NODE_MIN ] && command -v npm >/dev/null && return
    echo "deps/install.sh: install Node.js $NODE_MIN or later, with npm (found: $found)" >&2
    exit 1
}

# One of those that configure tries, or one that the user names.
has_compiler() {
    local version
    [ -z "${CC:-}" ] || return 0
    version=$(gcc-16 -dumpversion 2>/dev/null || gcc -dumpversion 2>/dev/null) && [ "${version%%.*}" -ge $GCC_MIN ]
}

case ${1:-} in
"") wanted=$build ;;
--test) wanted="$build $test_only" ;;
--ship) wanted="$build $test_only $ship_only" ;;
--deb) wanted="$build $deb_only" ;;
--lint) wanted="git clang-format-22 clang-tidy-22 shellcheck flake8 mypy" && need_node ;;
--ccache) wanted=ccache ;;
--redis) wanted=redis-server ;;
--debian) wanted=debootstrap ;;
--dashboard) need_node && exit ;;
--browser) wanted=chromium && need_node ;;
*)
    echo "deps/install.sh: unknown option '$1'" >&2
    exit 1
    ;;
esac

if ! command -v dpkg-query >/dev/null; then
    echo "deps/install.sh: this is not Debian or a relative; install the equivalents of:" $wanted >&2
    exit 1
fi

missing=""
for package in $wanted; do
    dpkg-query -W -f='${Status}' "$package" 2>/dev/null | grep 'install ok installed' >/dev/null ||
        missing="$missing $package"
done
lua_source=true # the command that fetches it
if [[ $wanted == *liblua* && $(dpkg --print-architecture) != amd64 && ! -d /usr/local/src/lua5.1 ]]; then
    lua_source=$(dirname "$0")/lua-source.sh
    missing="$missing dpkg-dev"
fi
compiler=""
[[ $wanted != gcc* ]] || has_compiler || compiler=gcc-16
[ -z "$missing$compiler" ] && exit 0

sudo=""
if [ "$(id -u)" -ne 0 ]; then
    command -v sudo >/dev/null || {
        echo "deps/install.sh: run it as root, or install sudo; missing:$missing $compiler" >&2
        exit 1
    }
    sudo=sudo
fi

echo "deps/install.sh: installing$missing $compiler"
export DEBIAN_FRONTEND=noninteractive
export RUNLEVEL=1 # without systemd no service is started: redis-server is there to be compared with
output=$(mktemp)
trap 'rm -f "$output"' EXIT
install_packages() {
    $sudo apt-get update || return
    if [ -n "$compiler" ] && apt-get install --simulate "$compiler" >/dev/null; then
        missing="$missing $compiler" compiler=""
    fi
    $sudo apt-get install -y --no-install-recommends $missing && $sudo "$lua_source"
}
if ! install_packages >"$output" 2>&1 </dev/null; then
    tail -20 "$output" >&2
    echo "deps/install.sh: apt-get failed (above); missing:$missing" >&2
    exit 1
fi
if [ -n "$compiler" ] && ! $sudo env "PATH=$PATH" "$(dirname "$0")/compiler.sh" >/dev/null </dev/null; then
    echo "deps/install.sh: this Debian has no GCC $GCC_MIN: install it, or micromamba, and run this again" >&2
    exit 1
fi
echo "deps/install.sh: done"
