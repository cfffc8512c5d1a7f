#!/bin/sh
# Prints the release notes for a tag from CHANGELOG.md. Fails if the notes are missing, if another file specifies a different
# version, or if the documentation still contains a pre-release notice.
# Usage: notes.sh vVERSION
set -eu
cd "$(dirname "$0")/.."
tag=${1:?expected a tag, such as v0.1.0}
version=${tag#v}

mismatches=$(grep -noE '(mockd VERSION |"version": "|^version = "|mockd-)[0-9]+\.[0-9]+\.[0-9]+' \
    CMakeLists.txt fixtures/node/package.json fixtures/pytest/pyproject.toml docs/*.md | grep -vE "[^0-9]$version\$") && {
    printf 'notes.sh: these versions do not match the tag %s:\n%s\n' "$1" "$mismatches" >&2
    exit 1
}
notices=$(grep -n '^<!-- unreleased' README.md docs/*.md) && {
    printf 'notes.sh: remove these pre-release notices before tagging %s:\n%s\n' "$1" "$notices" >&2
    exit 1
}
notes=$(awk -v heading="## $version" '/^## / { in_section = $0 == heading; next } in_section' CHANGELOG.md)
[ -n "$notes" ] || {
    echo "notes.sh: section '## $version' of CHANGELOG.md is missing or empty" >&2
    exit 1
}
printf '%s\n' "$notes"
