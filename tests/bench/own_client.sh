#!/bin/sh
# Runs the "Your own client" recipe in docs/benchmarking.md. usage: own_client.sh PAGE CC DISQ_PROGRAM HIREDIS_PROGRAM
set -eu
command -v valgrind >/dev/null || { echo "skipped: valgrind is not installed"; exit 77; }
page=$1
cc=$2
disq_program=$3
hiredis_program=$4
scratch=$(mktemp -d)
trap 'rm -r "$scratch"' EXIT
cd "$scratch"

# Prints the instruction count of a program. Fails if the recipe does. usage: count PROGRAM PORT
count() {
    recipe=$(sed -n '/^program=/,/^```$/p' "$page" | sed -e '1d' -e '$d' -e "s/ 28000 / $2 /")
    status=0
    program=$1 sh -c "trap 'rm -r \"\$dir\"' EXIT; $recipe" >"$scratch/log" 2>&1 || status=$?
    sed -n 's/.*Collected : //p' "$scratch/log"
    [ $status -eq 0 ] || cat "$scratch/log" >&2
    return $status
}

# Find a free port range. Both runs must use the same ports, because the counts depend on them.
port=20000
until "$disq_program" $port >/dev/null; do
    port=$((port + 10))
    test $port -lt 21000
done

# The count does not depend on the caller's environment, directory or glibc settings.
first=$(count "$disq_program" $port)
second=$(
    cd /
    export PADDING="$(printf %01000d 0)" GLIBC_TUNABLES=glibc.cpu.hwcaps=-ERMS LD_LIBRARY_PATH=/no/such/directory
    count "$disq_program" $port
)
echo "disq: $first instructions, then $second"
test "$first" -gt 100000
test "$first" = "$second"

hiredis=$(count "$hiredis_program" $port)
echo "hiredis: $hiredis instructions"
test "$hiredis" -gt 5000

# This callback has the suffix that LTO adds, and its library is found only through a relative path, as in the README.
mkdir lib
echo 'int answer(void) { return 0; }' >answer.c
cat >renamed.c <<'END'
int answer(void);
static int callback(void) __asm__("disq_libevent_internal_on_event.lto_priv.0");
static int callback(void) { return answer(); }
int main(void) { return callback(); }
END
"$cc" -shared -fPIC -o lib/libanswer.so answer.c
"$cc" -o renamed renamed.c -Llib -lanswer
renamed=$(export LD_LIBRARY_PATH=lib && count ./renamed $port)
test "$renamed" -gt 0

if count /bin/true $port >/dev/null 2>&1; then
    echo "the recipe accepted a count of zero"
    exit 1
fi
