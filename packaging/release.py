#!/usr/bin/python3
# SPDX-License-Identifier: MIT
"""Puts everything that `make release` has built into build/release-files. The same files give the same bytes.
usage: release.py [image]; with `image`, only what is in the container image for this processor, into build/image-files

Needs build/static (programs for each processor), build/npm and build/page."""
import gzip
import hashlib
import io
import json
import platform
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
import zipfile
from base64 import urlsafe_b64encode
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[1]
BUILD, OUT = SOURCE / "build", SOURCE / "build/release-files"
VERSION = re.search(r"VERSION ([\d.]+)", (SOURCE / "CMakeLists.txt").read_text().split("project(")[1])[1]
# The date of all that is packed is that of the commit. With --git-dir, git also reads the checkout of another user, as root in a
# container does.
BUILT_AT = int(subprocess.check_output("git --git-dir=.git log -1 --format=%ct 2>/dev/null || date -r CHANGELOG.md +%s", shell=True, cwd=SOURCE))
ARCHS = {"x86_64": "amd64", "aarch64": "arm64"}  # the names that Linux and Debian have for them
LINKED = {"musl": "musl-dev:*/usr/share/doc/musl-dev/copyright", "libevent": "libevent/LICENSE", "hiredis": "hiredis/COPYING"}


def licences():
    """The licences of this project and of what its static programs are linked with."""
    parts = [("disque-testtube", SOURCE / "LICENSE")] + [
        (name, next((BUILD / "static/files").glob(path))) for name, path in LINKED.items()]
    return "\n".join(f"==== {name} ====\n\n{path.read_text().strip()}\n" for name, path in parts).encode()


def programs(processor):
    return {name: (BUILD / "static" / processor / "bin" / name).read_bytes() for name in ("mockd", "scn")}


def docs():
    """Returns the documentation, which `scn --help` refers to, keyed by its path in the source tree."""
    return {str(path.relative_to(SOURCE)): path.read_bytes() for path in sorted((SOURCE / "docs").rglob("*"))
            if path.is_file() and "__pycache__" not in path.parts}


# ---- Archives ----

def mode_of(content):
    return 0o755 if content.startswith((b"\x7fELF", b"#!")) else 0o644


def pack(files, folders=()):
    """Returns a tar archive. Files are bytes, or the text to which a symbolic link points."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w", format=tarfile.USTAR_FORMAT) as tar:
        for name in folders:
            entry = tarfile.TarInfo(name)
            entry.type, entry.mode, entry.mtime = tarfile.DIRTYPE, 0o1777 if name == "tmp" else 0o755, BUILT_AT
            tar.addfile(entry)
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.mtime = BUILT_AT
            if isinstance(content, str):
                entry.type, entry.linkname, entry.mode = tarfile.SYMTYPE, content, 0o777
                tar.addfile(entry)
            else:
                entry.size, entry.mode = len(content), mode_of(content)
                tar.addfile(entry, io.BytesIO(content))
    return archive.getvalue()


def write_programs(processor):
    """The programs for any Linux, with the fixtures for bash and Go, which use the mockd beside them."""
    fixtures = [SOURCE / "fixtures" / name for name in ("shell/mockd.sh", "go/go.mod", "go/mockd.go", "go/server.go")]
    files = {**programs(processor), "disque-server": "mockd", "LICENSES.txt": licences(), **docs(),
             **{path.name: path.read_bytes() for path in fixtures}}
    archive = pack({f"mockd-{VERSION}/{name}": file for name, file in files.items()})
    (OUT / f"mockd-{VERSION}-linux-{processor}.tar.gz").write_bytes(gzip.compress(archive, mtime=BUILT_AT))


# ---- The container image ----

def pack_image(processor):
    files = {**{f"bin/{name}": program for name, program in programs(processor).items()}, "bin/disque-server": "mockd",
             "LICENSES.txt": licences(), **docs()}
    return pack(files, folders=("bin", "tmp"))


def unpack_image():
    """Puts what is in the image for this processor into build/image-files. The Dockerfile copies it."""
    out = BUILD / "image-files"
    shutil.rmtree(out, ignore_errors=True)
    with tarfile.open(fileobj=io.BytesIO(pack_image(platform.machine()))) as archive:
        archive.extractall(out)


def write_image(processor):
    """Writes what `docker save` would after `docker build`, so that `docker load` takes it."""
    layer = pack_image(processor)
    dockerfile = (SOURCE / "Dockerfile").read_text()
    entry_point = re.search(r"^ENTRYPOINT (.*)", dockerfile, re.M)[1]
    first, last = map(int, re.search(r"^EXPOSE (\d+)-(\d+)$", dockerfile, re.M).groups())
    config = json.dumps({
        "architecture": PROCESSORS[processor], "os": "linux",
        "created": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(BUILT_AT)),
        "config": {"Entrypoint": json.loads(entry_point), "Env": ["PATH=/bin"], "WorkingDir": "/",
                   "ExposedPorts": {f"{port}/tcp": {} for port in range(first, last + 1)}},
        "rootfs": {"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(layer).hexdigest()]},
    }).encode()
    name = hashlib.sha256(config).hexdigest() + ".json"
    manifest = [{"Config": name, "RepoTags": [f"mockd:{VERSION}", "mockd:latest"], "Layers": ["layer.tar"]}]
    archive = pack({"layer.tar": layer, name: config, "manifest.json": json.dumps(manifest).encode()})
    (OUT / f"mockd-{VERSION}-image-{PROCESSORS[processor]}.tar").write_bytes(archive)  # not every tool takes a compressed one


# ---- The npm package ----

def write_npm_package():
    """Adds scn to the package of `make npm`, which has its own mockd."""
    built = BUILD / f"npm/disque-mockd-{VERSION}.tgz"
    with tarfile.open(built) as package:
        files = {entry.name: package.extractfile(entry).read() for entry in package}
    files["package/LICENSES.txt"] = licences()
    for processor in PROCESSORS:
        files[f"package/bin/scn-Linux-{processor}"] = programs(processor)["scn"]
    (OUT / built.name).write_bytes(gzip.compress(pack(files), mtime=BUILT_AT))


# ---- Wheels ----

# The command that pip puts beside python. The program stays in the package, where it finds mockd beside itself.
SCN_COMMAND = b"""#!python
import importlib.util, os, sys
program = os.path.join(os.path.dirname(importlib.util.find_spec("pytest_mockd").origin), "bin", "scn")
os.execv(program, [program, *sys.argv[1:]])
"""


def build_plugin(folder):
    """Returns the files of the wheel that setuptools makes, which has no mockd."""
    shutil.copytree(SOURCE / "fixtures/pytest", folder / "source", ignore=shutil.ignore_patterns("build"))  # pip leaves it there
    subprocess.run([sys.executable, "-m", "pip", "--quiet", "wheel", "--no-index", "--no-build-isolation", "--no-deps", "--wheel-dir", folder,
                    folder / "source"], check=True)
    [path] = folder.glob("*.whl")
    with zipfile.ZipFile(path) as wheel:
        return {name: wheel.read(name) for name in wheel.namelist()}


def write_wheel(plugin, brought, tags):
    """`brought` are the files besides the plugin, such as a mockd that it starts."""
    files = {**plugin, **brought}
    info = next(name for name in files if name.endswith("/WHEEL")).removesuffix("/WHEEL")
    lines = [f"Tag: py3-none-{tag}\n" for tag in tags]
    files[f"{info}/WHEEL"] = re.sub(rb"(Tag: .*\n)+", "".join(lines).encode(), files[f"{info}/WHEEL"])
    files[f"{info}/LICENSES.txt"] = licences()
    record = files.pop(f"{info}/RECORD", None) and f"{info}/RECORD"
    hashes = {name: urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=") for name, content in files.items()}
    files[record] = "".join([*(f"{name},sha256={hashes[name]},{len(files[name])}\n" for name in files), f"{record},,\n"]).encode()
    with zipfile.ZipFile(OUT / f"pytest_disque_mockd-{VERSION}-py3-none-{'.'.join(tags)}.whl", "w", zipfile.ZIP_DEFLATED) as wheel:
        for name, content in files.items():
            entry = zipfile.ZipInfo(name, time.gmtime(BUILT_AT)[:6])
            entry.compress_type, entry.external_attr = zipfile.ZIP_DEFLATED, (0o100000 | mode_of(content)) << 16
            wheel.writestr(entry, content)


def write_wheels():
    with tempfile.TemporaryDirectory() as folder:
        plugin = build_plugin(Path(folder))
    plugin.update({f"pytest_mockd/{name}": content for name, content in docs().items()})
    for processor in PROCESSORS:
        brought = {f"pytest_mockd/bin/{name}": program for name, program in programs(processor).items()}
        brought[f"pytest_disque_mockd-{VERSION}.data/scripts/scn"] = SCN_COMMAND
        write_wheel(plugin, brought,
                    [f"manylinux2014_{processor}", f"manylinux_2_17_{processor}", f"musllinux_1_1_{processor}"])
    node = BUILD / "npm/mockd"
    files = [path for path in sorted(node.rglob("*")) if path.is_file() and not path.is_relative_to(node / "docs")]
    write_wheel(plugin, {f"pytest_mockd/node/{path.relative_to(node)}": path.read_bytes() for path in files}, ["any"])


def main():
    shutil.rmtree(OUT, ignore_errors=True)
    OUT.mkdir(parents=True)
    for processor in PROCESSORS:
        write_programs(processor)
        write_image(processor)
    write_npm_package()
    write_wheels()
    shutil.copy(BUILD / "playground/index.html", OUT / f"mockd-{VERSION}-playground.html")
    (OUT / "LICENSES.txt").write_bytes(licences())
    sums = [f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n" for path in sorted(OUT.iterdir())]
    (OUT / "SHA256SUMS").write_text("".join(sums))


if __name__ == "__main__":
    unpack_image() if sys.argv[1:] == ["image"] else main()
