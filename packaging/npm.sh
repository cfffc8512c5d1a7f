#!/bin/sh
# npm.sh CORE OUT: makes the npm package in the folder OUT, from fixtures/node and from core.js and core.wasm in the folder CORE.
# OUT/mockd is what it installs. npm gives all files the same date, so that the package has the same bytes each time.
set -eu
core=$1 out=$2

rm -rf "$out"
mkdir -p "$out/source"
cp -r fixtures/node/. docs LICENSE "$core/core.wasm" "$out/source"
sed -E '/^ *(\/\/|$)/d; s/^ +//' "$core/core.js" >"$out/source/core.js" # without comments
{
    echo "core.js and core.wasm have parts of Emscripten, Copyright 2010-2022 The Emscripten Authors, whose licence has the"
    echo "same words as that of mockd, and of musl:"
    echo
    cat "$(em-config EMSCRIPTEN_ROOT)/system/lib/libc/musl/COPYRIGHT"
} >"$out/source/LICENSE.core"
chmod -R a+rX "$out/source" # whatever the umask is
(cd "$out/source" && npm pack --pack-destination .. --ignore-scripts --loglevel error >/dev/null)
tar -xzf "$out"/disque-mockd-*.tgz -C "$out"
mv "$out/package" "$out/mockd"
rm -r "$out/source"
