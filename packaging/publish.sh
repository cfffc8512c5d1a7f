#!/bin/sh
# Hands files of `make release` to the registry of npm, to that of container images, or to the releases of GitHub. What is already
# there does no harm, so it can be run again. usage: publish.sh npm|image|release vVERSION
set -eu
tag=$2 version=${2#v}
notes=$("$(dirname "$0")/notes.sh" "$tag")
cd "$(dirname "$0")/../build/release-files"

case $1 in
npm)
    # To sign where the package was built, npm demands the address of the repository in package.json.
    [ -n "$(npm view "disque-mockd@$version" version 2>/dev/null)" ] || npm publish --provenance=false "./disque-mockd-$version.tgz"
    ;;
image) # its name, with the registry, is in $IMAGE
    podman manifest rm mockd >/dev/null 2>&1 || true
    podman manifest create mockd
    for processor in amd64 arm64; do
        podman manifest add mockd "docker-archive:$PWD/mockd-$version-image-$processor.tar"
    done
    for name in "$version" latest; do
        podman manifest push --all --format v2s2 mockd "docker://$IMAGE:$name"
    done
    ;;
release)
    notes=$(printf '%s\n' "$notes" | sed "s#](docs/#]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$tag/docs/#g")
    [ -z "${IMAGE-}" ] || notes="$notes

The container image is \`$IMAGE:$version\`."
    gh release view "$tag" >/dev/null 2>&1 || gh release create --draft --verify-tag --title "$version" --notes "$notes" "$tag"
    gh release upload --clobber "$tag" ./*
    gh release edit --draft=false "$tag"
    ;;
esac
