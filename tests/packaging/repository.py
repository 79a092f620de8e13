"""A git repository for FetchContent, with the sources as they are now."""
import shutil
import subprocess
from pathlib import Path


def make_repository(source: Path, directory: Path) -> str:
    """Returns its URL. The branch is `main`."""
    for folder in ("cmake", "proto", "src"):
        shutil.copytree(source / folder, directory / folder)
    shutil.copy(source / "CMakeLists.txt", directory)
    for arguments in ("init --quiet --initial-branch main", "add .",
                      "-c user.name=test -c user.email=test@localhost commit --quiet --message all"):
        subprocess.run(["git", *arguments.split()], check=True, cwd=directory)
    return directory.as_uri()
