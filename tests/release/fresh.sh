#!/bin/sh
# Runs COMMANDS in a clean Debian chroot with DIR mounted as the working directory. Changes outside DIR are discarded.
# Usage: fresh.sh RELEASE DIR COMMANDS
set -eu
. tests/support/debian_root.sh
base=$PWD/build/debian/$1
[ -d "$base/fresh" ] || install_debian "$1" "$base/fresh"
install_micromamba "$base/fresh" # stands in for the mamba in conda-forge's image
mkdir -p "$base/archives/partial" # cache downloaded packages between runs

# Private namespaces ensure that all mounts and processes are cleaned up when the shell exits.
# shellcheck disable=SC2016 # the inner shell expands the variables
exec unshare --mount --pid --fork --kill-child sh -euc '
    mount -t tmpfs tmpfs /mnt
    mkdir /mnt/written /mnt/work /mnt/root
    mount -t overlay -o "lowerdir=$1/fresh,upperdir=/mnt/written,workdir=/mnt/work" overlay /mnt/root
    cp /etc/hosts /etc/resolv.conf /mnt/root/etc
    mkdir /mnt/root/project
    mount --bind "$2" /mnt/root/project
    mount --bind "$1/archives" /mnt/root/var/cache/apt/archives
    mount -t proc proc /mnt/root/proc
    mount --rbind /dev /mnt/root/dev
    exec chroot /mnt/root env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root DEBIAN_FRONTEND=noninteractive \
        MOCKD_REPOSITORY=/project/disque-mockd.git MOCKD_REVISION=pinned sh -euxc "cd /project; $3"
' sh "$base" "$2" "$3"
