#!/usr/bin/env bash
# Installs what AvowDB is built and tested with: packages of the distribution, nothing else (on arm64 also its source of Lua).
# Does nothing, quietly, when all are there.
# Usage: deps/install.sh [--test | --lint | --redis | --ship | --deb | --debian | --dashboard | --browser]
#   --test       what the tests of the server need, too
#   --lint       only the linters of utils/lint/run
#   --redis      a redis-server to compare with and to copy from
#   --ship       what packages and containers are made and tested with, too
#   --deb        what the Debian package is made and tested with, too
#   --debian     only what makes another Debian to test in
#   --dashboard  only what the dashboard is built with
#   --browser    that, and the browser that it is tested in
set -euo pipefail

build="gcc make autoconf automake pkg-config libevent-dev libhiredis-dev libjson-c-dev librocksdb-dev
       liblz4-dev libmpfr-dev libssl-dev libcmocka-dev libjemalloc-dev liblua5.1-0-dev openssl redis-tools"
test_only="python3 python3-redis iproute2 tcl tcl-tls dpkg-dev mandoc bsdextrautils haproxy curl"
deb_only="build-essential debhelper debootstrap systemd iproute2 python3"
ship_only="$deb_only podman podman-compose
           netavark iptables aardvark-dns runc buildah prometheus python3-kubernetes python3-yaml apt-utils"
node=""
command -v node >/dev/null && command -v npm >/dev/null || # from elsewhere, perhaps, which excludes the package
    node="nodejs npm"

case ${1:-} in
"") wanted=$build ;;
--test) wanted="$build $test_only $node" ;;
--ship) wanted="$build $test_only $ship_only" ;;
--deb) wanted="$build $deb_only" ;;
--lint) wanted="git clang-format clang-tidy shellcheck flake8 mypy $node" ;;
--redis) wanted=redis-server ;;
--debian) wanted=debootstrap ;;
--dashboard) wanted=$node ;;
--browser) wanted="$node chromium" ;;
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
[ -z "$missing" ] && exit 0

sudo=""
if [ "$(id -u)" -ne 0 ]; then
    command -v sudo >/dev/null || {
        echo "deps/install.sh: run it as root, or install sudo; missing:$missing" >&2
        exit 1
    }
    sudo=sudo
fi

echo "deps/install.sh: installing$missing"
export DEBIAN_FRONTEND=noninteractive
export RUNLEVEL=1 # without systemd no service is started: redis-server is there to be compared with
output=$(mktemp)
trap 'rm -f "$output"' EXIT
if ! { $sudo apt-get update && $sudo apt-get install -y --no-install-recommends $missing && $sudo "$lua_source"; } \
    >"$output" 2>&1 </dev/null; then
    tail -20 "$output" >&2
    echo "deps/install.sh: apt-get failed (above); missing:$missing" >&2
    exit 1
fi
echo "deps/install.sh: done"
