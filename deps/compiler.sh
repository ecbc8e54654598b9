#!/usr/bin/env bash
# Installs conda-forge's GCC for a Debian that has no GCC 16, and prints the path of its command. It compiles with
# Debian's headers and libraries, and the programs need nothing of it to run. Ends with 77 without micromamba or conda-forge.
# Usage: deps/compiler.sh [--arm64] [PREFIX]     PREFIX/bin/gcc-16, the rest in PREFIX/lib; PREFIX is /usr/local
#   --arm64  PREFIX/bin/aarch64-linux-gnu-gcc instead, a cross compiler: GCC 16, or 15 if that is the newest.
#            It takes the libraries of the folder that PKG_CONFIG_SYSROOT_DIR names, else those of this machine.
set -euo pipefail
UNAVAILABLE=77
name=gcc-16
case $(uname -m) in
x86_64) package=gcc_impl_linux-64=16 ;;
*) package=gcc_impl_linux-$(uname -m)=16 ;;
esac
# shellcheck disable=SC2016 # $root is for the command
flags='--sysroot="$root/"'
if [ "${1:-}" = --arm64 ]; then
    name=aarch64-linux-gnu-gcc package='gcc_impl_linux-aarch64>=15,<17'
    # It does not know Debian's folders for each architecture.
    # shellcheck disable=SC2016
    flags+=' -isystem "$root/usr/include/aarch64-linux-gnu" -B "$root/usr/lib/aarch64-linux-gnu" \
    -Wl,-rpath-link,"$root/usr/lib/aarch64-linux-gnu:$root/lib/aarch64-linux-gnu"'
    shift
fi
prefix=$(realpath -m "${1:-/usr/local}")
command=$prefix/bin/$name
files=$prefix/lib/avow-$name

if [ ! -x "$command" ]; then
    rm -rf "$files"
    if ! micromamba create --quiet --yes --prefix "$files" --override-channels --channel conda-forge "$package" >&2; then
        rm -rf "$files"
        echo "deps/compiler.sh: no $name: it needs micromamba and conda-forge" >&2
        exit $UNAVAILABLE
    fi
    # As it comes, it makes each program load libraries from $files. Only the sanitizers need that.
    sed -i 's/%{!static:-rpath /%{fsanitize=*:-rpath /' "$files"/lib/gcc/*/*/specs
    mkdir -p "$prefix/bin"
    cat >"$command.part" <<END
#!/bin/sh
root=\$PKG_CONFIG_SYSROOT_DIR
exec "$(echo "$files"/bin/*-conda-linux-gnu-gcc)" $flags "\$@"
END
    chmod +x "$command.part"
    mv "$command.part" "$command"
fi
echo "$command"
