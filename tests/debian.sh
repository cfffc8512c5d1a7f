#!/bin/sh
# Runs make targets on another release of Debian, with gcc and with clang.
# usage: debian.sh [RELEASE [TARGET ...]]
# test-npm builds the npm package and the playground, and static builds the musl binaries.
# The release lives in build/debian/RELEASE/root. The first run downloads it from where this machine's apt gets its
# packages; later runs need no network.
set -eu
cd "$(dirname "$0")/.."
. tests/support/debian_root.sh
release=${1:-trixie}
[ $# -eq 0 ] || shift
targets=${*:-demo test coverage test-npm static}
folder=$PWD/build/debian/$release
root=$folder/root

fail() {
    echo "debian.sh: $1" >&2
    exit 1
}

# Runs `make TARGET` with a compiler: on this tree, but with a build folder for that release and compiler. The mounts
# end with the command.
run() {
    mkdir -p "$folder/$1"
    # shellcheck disable=SC2016 # the inner shell expands it
    unshare --mount --pid --fork sh -euc '
        mount --rbind . "$1/tree"
        mount --bind "$2" "$1/tree/build"
        mount -t proc proc "$1/proc"
        mount --rbind /dev "$1/dev"
        exec chroot "$1" env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8 CC="$3" \
            sh -c "cd /tree && scripts/deps clang libclang-rt-dev && make $4"
    ' sh "$root" "$folder/$1" "$1" "$2"
}

[ "$(id -u)" -eq 0 ] || fail "must be run by root, to change the root folder"
[ -d "$root" ] || install_debian "$release" "$root"
mkdir -p "$root/tree"
cp /etc/hosts /etc/resolv.conf "$root/etc"
for target in $targets; do
    for compiler in gcc clang; do
        case "$compiler $target" in
        "clang coverage" | "clang test-npm" | "clang static") continue ;; # these targets choose their own compiler
        esac
        echo "debian.sh: $release, $compiler: make $target"
        run "$compiler" "$target" || fail "$release, $compiler: make $target failed"
    done
done
