#!/bin/sh
# Runs make targets with both gcc and clang in a chroot of another Debian release.
# Usage: debian.sh [RELEASE [TARGET ...]]
# The static target builds the musl binaries.
# The chroot is stored in build/debian/RELEASE/root. The first run downloads it from the host's apt mirror, and its
# toolchain from conda-forge; later runs work offline.
set -eu
cd "$(dirname "$0")/.."
. tests/support/debian_root.sh
release=${1:-trixie}
[ $# -eq 0 ] || shift
targets=${*:-demo test coverage static}
release_dir=$PWD/build/debian/$release
root=$release_dir/root

fail() {
    echo "debian.sh: $1" >&2
    exit 1
}

# Runs the shell command $2 with compiler $1 in the chroot. Each combination of release and compiler has its own build
# directory. The mounts are removed when the command exits.
run() {
    mkdir -p "$release_dir/$1"
    # shellcheck disable=SC2016 # the inner shell expands the variables
    unshare --mount --pid --fork sh -euc '
        mount --rbind . "$1/tree"
        mount --bind "$2" "$1/tree/build"
        mount -t proc proc "$1/proc"
        mount --rbind /dev "$1/dev"
        exec chroot "$1" env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8 CI=true CC="$3" \
            sh -c "cd /tree && $4"
    ' sh "$root" "$release_dir/$1" "$1" "$2"
}

[ "$(id -u)" -eq 0 ] || fail "must be run as root to use chroot"
[ -d "$root" ] || install_debian "$release" "$root"
mkdir -p "$root/tree"
cp /etc/hosts /etc/resolv.conf "$root/etc"
if [ ! -L "$root/usr/local/bin/cmake" ]; then
    install_micromamba "$root"
    run gcc "scripts/toolchain /usr/local" || fail "$release: cannot install the toolchain"
fi

# clang warns if Debian's newest GCC lacks its C++ headers, which build-essential installs.
run gcc "scripts/deps build-essential clang-22 libclang-rt-22-dev"
for target in $targets; do
    for compiler in gcc clang-22; do
        case "$compiler $target" in
        "clang-22 coverage" | "clang-22 static") continue ;; # these targets choose their own compiler
        esac
        echo "debian.sh: $release, $compiler: make $target"
        run "$compiler" "make $target" || fail "$release, $compiler: make $target failed"
    done
done
