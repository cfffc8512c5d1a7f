#!/bin/sh
# Prints what CHANGELOG.md says of the version of a tag. Fails if it says nothing, if another file names another version, or if
# the documentation still has a notice that the packages are unreleased.
# usage: notes.sh vVERSION
set -eu
cd "$(dirname "$0")/.."
version=${1#v}

others=$(grep -noE '(testtube VERSION |"version": "|^version = "|mockd-)[0-9]+\.[0-9]+\.[0-9]+' \
    CMakeLists.txt fixtures/node/package.json fixtures/pytest/pyproject.toml docs/*.md | grep -vE "[^0-9]$version\$") && {
    printf 'notes.sh: the tag is %s, but these name another version:\n%s\n' "$1" "$others" >&2
    exit 1
}
notices=$(grep -n '^<!-- unreleased' README.md docs/*.md) && {
    printf 'notes.sh: remove these pre-release notices before tagging %s:\n%s\n' "$1" "$notices" >&2
    exit 1
}
notes=$(awk -v heading="## $version" '/^## / { is_found = $0 == heading; next } is_found' CHANGELOG.md)
[ -n "$notes" ] || {
    echo "notes.sh: CHANGELOG.md has nothing below a heading '## $version'" >&2
    exit 1
}
printf '%s\n' "$notes"
