#!/usr/bin/env bash
# Prints the path of a newer server that tests compare with and copy from. It is installed from conda-forge into the user's
# cache at first use. Ends with 77 where there is no micromamba, or the package cannot be had.
# Usage: deps/newer-server.sh redis | valkey
set -euo pipefail
UNAVAILABLE=77
case ${1:-} in
redis) name=redis-server version=8.8.0 ;;
valkey) name=valkey-server version=9.1.0 ;;
*)
    sed -n '2,4s/^# //p' "$0" >&2
    exit 2
    ;;
esac
prefix=${XDG_CACHE_HOME:-$HOME/.cache}/avow-servers/$name-$version
if [ ! -x "$prefix/bin/$name" ] &&
    ! timeout 300 micromamba create --quiet --yes --prefix "$prefix" --channel conda-forge "$name=$version" >&2; then
    rm -rf "$prefix"
    echo "deps/newer-server.sh: no $name $version: it needs micromamba and conda-forge" >&2
    exit $UNAVAILABLE
fi
echo "$prefix/bin/$name"
