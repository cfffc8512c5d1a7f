#!/bin/sh
# Prints the release notes for a tag from CHANGELOG.md. Fails if the notes are missing, if another file specifies a different
# version, or if the documentation still contains a pre-release notice.
# Usage: notes.sh vVERSION
set -eu
cd "$(dirname "$0")/.."
tag=${1:?expected a tag, such as v0.3.0}
version=${tag#v}

# Matches a version in CMake's project(), package.json, pyproject.toml or the name of a download.
version_pattern='(mockd VERSION |"version": "|^version = "|mockd-)[0-9]+\.[0-9]+\.[0-9]+'

list_versions() {
    grep -noE "$version_pattern" CMakeLists.txt fixtures/node/package.json fixtures/pytest/pyproject.toml \
        docs/*.md docs/*/*.md
}

if mismatches=$(list_versions | grep -vE "[^0-9]$version\$"); then
    printf 'notes.sh: these versions do not match the tag %s:\n%s\n' "$tag" "$mismatches" >&2
    exit 1
fi

if notices=$(grep -n '^<!-- unreleased' README.md docs/*.md docs/*/*.md); then
    printf 'notes.sh: remove these pre-release notices before tagging %s:\n%s\n' "$tag" "$notices" >&2
    exit 1
fi

# The notes are the lines between this version's heading and the next one.
notes=$(awk -v heading="## $version" '/^## / { in_section = ($0 == heading); next } in_section { print }' CHANGELOG.md)
if [ -z "$notes" ]; then
    echo "notes.sh: section '## $version' of CHANGELOG.md is missing or empty" >&2
    exit 1
fi
printf '%s\n' "$notes"
