#!/bin/sh
# Checks that the "Your own client" recipe in docs/benchmarking.md gives identical counts regardless of the caller's
# environment, directory and glibc settings. usage: own_client.sh PROGRAM
set -eu
command -v valgrind >/dev/null || exit 77

count() {
    dir=$(mktemp -d /tmp/count.XXXXXX) && cp "$1" "$dir/test"
    env -i -C "$dir" LD_BIND_NOW=1 GLIBC_TUNABLES=glibc.cpu.hwcaps=-AVX2,-ERMS,-AVX_Fast_Unaligned_Load \
        "$(command -v valgrind)" --tool=callgrind --callgrind-out-file=out --toggle-collect=disq_libevent_internal_on_event \
        ./test "$2" 2>&1 | sed -n 's/.*Collected : //p'
    rm -r "$dir"
}

# Find a free port range. Both runs must use the same ports, because the counts depend on them.
port=20000
until "$1" $port >/dev/null; do
    port=$((port + 10))
    test $port -lt 21000
done
first=$(count "$1" $port)
second=$(
    cd /
    export PADDING="$(printf %01000d 0)" GLIBC_TUNABLES=glibc.cpu.hwcaps=-ERMS
    count "$1" $port
)
echo "$first instructions, then $second"
test "$first" -gt 100000
test "$first" = "$second"
