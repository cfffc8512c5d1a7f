#!/bin/sh
# Builds the npm package from fixtures/node, CORE_DIR/core.js and CORE_DIR/core.wasm, and unpacks a copy into OUT_DIR/mockd.
# The tarball is reproducible because npm uses a fixed timestamp for all files. Usage: npm.sh CORE_DIR OUT_DIR
set -eu
core=$1 out=$2

rm -rf "$out"
mkdir -p "$out/source"
cp -r fixtures/node/. docs LICENSE "$core/core.wasm" "$out/source"
find scenarios \( -name '*.scn' -o -path scenarios/README.md \) -exec cp --parents -t "$out/source" {} + # the docs refer to them
sed -E '/^ *(\/\/|$)/d; s/^ +//' "$core/core.js" >"$out/source/core.js" # strip comments and indentation
{
    echo "core.js and core.wasm include parts of Emscripten (Copyright 2010-2022 The Emscripten Authors), which has the same"
    echo "license terms as mockd, and parts of musl, whose license follows:"
    echo
    cat "$(em-config EMSCRIPTEN_ROOT)/system/lib/libc/musl/COPYRIGHT"
} >"$out/source/LICENSE.core"
chmod -R a+rX "$out/source" # make the files world-readable regardless of the umask
(cd "$out/source" && npm pack --pack-destination .. --ignore-scripts --loglevel error >/dev/null)
tar -xzf "$out"/disque-mockd-*.tgz -C "$out"
mv "$out/package" "$out/mockd"
rm -r "$out/source"
