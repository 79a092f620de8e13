#!/usr/bin/python3
"""Makes a container image of this machine's Debian with the package `terrane`: DIRECTORY/terrane-image, an OCI layout, and
DIRECTORY/terrane-image.tar, which podman and docker load.

usage: image.py DIRECTORY      it contains terrane_VERSION_ARCH.deb
"""
import json
import platform
import shlex
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path
from typing import Any

# Leaves out what no program reads.
UNUSED = ("/usr/share/doc/*", "/usr/share/man/*", "/usr/share/locale/*", "/usr/share/info/*", "/usr/share/lintian/*",
          "/usr/lib/*/gconv/*")
# The license asks for these in each copy. For dpkg, the last fitting option counts, and it needs their folder too.
KEPT = ("/usr/share/doc/terrane", "/usr/share/doc/terrane/LICENSE", "/usr/share/doc/terrane/NOTICE")
DPKG_OPTIONS = [f"path-exclude={pattern}" for pattern in UNUSED] + [f"path-include={path}" for path in KEPT]
NAME = "terrane:latest"
ENTRY_POINT = Path(__file__).resolve().with_name("terrane-entrypoint.sh")


def run(*command: str | Path) -> None:
    subprocess.run(command, check=True)


def make_root(package: Path, root: Path) -> None:
    """Debian's essential packages and ours, without apt."""
    hooks = "/usr/share/mmdebstrap/hooks"
    run("mmdebstrap", "--quiet", "--variant=essential", f"--include={package}",
        f"--hook-dir={hooks}/merged-usr",  # without it, Debian's package for this brings 60 MB of Perl
        f"--hook-dir={hooks}/file-mirror-automount",
        *(f"--dpkgopt={option}" for option in DPKG_OPTIONS),
        '--customize-hook=install -d "$1/data/db" && chmod 751 "$1/data" && chmod 750 "$1/data/db"',
        '--customize-hook=chroot "$1" chown -R terrane: /data',
        f"--customize-hook=copy-in {shlex.quote(str(ENTRY_POINT))} /usr/local/bin",
        f'--customize-hook=chmod 755 "$1/usr/local/bin/{ENTRY_POINT.name}"',
        '--customize-hook=ln -s /usr/bin/terrane-mongod "$1/usr/local/bin/mongod"',
        '--customize-hook=rm -f "$1/etc/resolv.conf" "$1/etc/hostname"',
        platform.freedesktop_os_release()["VERSION_CODENAME"], root)  # the package needs the libraries of this release


def make_layout(root: Path, image: str, architecture: str) -> None:
    layout = image.rpartition(":")[0]
    run("umoci", "init", "--layout", layout)
    run("umoci", "new", "--image", image)
    run("umoci", "raw", "add-layer", "--image", image, root)
    run("umoci", "config", "--image", image, "--architecture", architecture, "--config.user", "terrane", "--config.volume", "/data",
        "--config.exposedports", "7420/tcp", "--config.exposedports", "27017/tcp",
        "--config.workingdir", "/data", "--config.entrypoint", f"/usr/local/bin/{ENTRY_POINT.name}")
    run("umoci", "gc", "--layout", layout)


def blob(layout: Path, digest: str) -> Path:
    return layout / "blobs" / digest.replace(":", "/")


def make_archive(layout: Path, archive: Path) -> None:
    """Adds the name for podman and Docker, and the list of layers that Docker reads before release 25."""
    index: Any = json.loads((layout / "index.json").read_text())
    index["manifests"][0]["annotations"]["io.containerd.image.name"] = f"docker.io/library/{NAME}"
    (layout / "index.json").write_text(json.dumps(index))
    manifest: Any = json.loads(blob(layout, index["manifests"][0]["digest"]).read_text())
    paths = [str(blob(layout, part["digest"]).relative_to(layout)) for part in (manifest["config"], *manifest["layers"])]
    (layout / "manifest.json").write_text(json.dumps([{"Config": paths[0], "RepoTags": [NAME], "Layers": paths[1:]}]))
    with tarfile.open(archive, "w") as tar:
        for path in sorted(layout.iterdir()):
            tar.add(path, path.name)


def main() -> None:
    directory = Path(sys.argv[1]).resolve()
    package = next(directory.glob("terrane_*.deb"))
    with tempfile.TemporaryDirectory(prefix="terrane-image-") as work:
        root, layout, archive = Path(work, "root.tar"), Path(work, "layout"), Path(work, "image.tar")
        make_root(package, root)
        make_layout(root, f"{layout}:{NAME.partition(':')[2]}", package.stem.rpartition("_")[2])
        make_archive(layout, archive)
        shutil.rmtree(directory / "terrane-image", ignore_errors=True)
        shutil.move(layout, directory / "terrane-image")
        shutil.move(archive, directory / "terrane-image.tar")
    print(f"{directory}/terrane-image.tar has {(directory / 'terrane-image.tar').stat().st_size // 1_000_000} MB")


if __name__ == "__main__":
    main()
