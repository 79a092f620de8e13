#!/usr/bin/python3
"""dpkg leaves the documentation out of the image, but must keep the license and the notice.

usage: image_files.py SOURCE
"""
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(f"{sys.argv[1]}/packaging")
from image import DPKG_OPTIONS  # noqa: E402

with tempfile.TemporaryDirectory(prefix="terrane-image-files-") as directory:
    package, root = Path(directory, "package"), Path(directory, "root")
    for folder in (package / "DEBIAN", package / "usr/share/doc/terrane", root / "var/lib/dpkg"):
        folder.mkdir(parents=True)
    (package / "DEBIAN").chmod(0o755)
    (package / "DEBIAN/control").write_text("Package: terrane\nVersion: 1\nArchitecture: all\nMaintainer: none\nDescription: none\n")
    for name in ("LICENSE", "NOTICE", "README.md"):
        (package / "usr/share/doc/terrane" / name).write_text(name)
    subprocess.run(["dpkg-deb", "--build", package], check=True)
    subprocess.run(["dpkg", f"--root={root}", "--log=/dev/null", "--force-not-root", "--force-bad-path",
                    *(f"--{option}" for option in DPKG_OPTIONS), "--unpack", f"{package}.deb"], check=True)
    kept = sorted(path.name for path in root.glob("usr/share/doc/terrane/*"))
    assert kept == ["LICENSE", "NOTICE"], kept
