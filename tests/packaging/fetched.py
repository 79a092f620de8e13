#!/usr/bin/python3
"""Configures an application that takes the C++ client from a git repository with FetchContent. Only the client may be added to
its build, and none of Terrane's options to its own files.

usage: fetched.py SOURCE
"""
import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from repository import make_repository

SOURCE = Path(sys.argv[1]).resolve()

# Its targets have the names of Terrane's own libraries.
APPLICATION = """
cmake_minimum_required(VERSION 4.4)
project(application LANGUAGES CXX)
set(CMAKE_CXX_STANDARD 17)
include(FetchContent)
FetchContent_Declare(terrane GIT_REPOSITORY {url} GIT_TAG main)
FetchContent_MakeAvailable(terrane)
file(WRITE ${{CMAKE_BINARY_DIR}}/own.cc "int main() {{}}")
add_executable(common ${{CMAKE_BINARY_DIR}}/own.cc)
add_executable(client ${{CMAKE_BINARY_DIR}}/own.cc)
target_link_libraries(client PRIVATE Terrane::client)
"""


def run(*command: str | Path) -> None:
    print("+", *command, flush=True)
    subprocess.run(command, check=True)


with tempfile.TemporaryDirectory(prefix="terrane-fetched-") as directory:
    work = Path(directory)
    build = work / "build"
    (work / "CMakeLists.txt").write_text(APPLICATION.format(url=make_repository(SOURCE, work / "repository")))
    run("cmake", "-G", "Ninja", "-S", work, "-B", build, "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON")
    commands = {Path(entry["file"]): entry["command"] for entry in json.loads((build / "compile_commands.json").read_text())}
    # A unit includes the sources of its folder.
    units = "".join(file.read_text() for file in commands if file.parent.name == "Unity")

own = [command for file, command in commands.items() if file.name == "own.cc"]
assert own, "the application is not built"
for command in own:
    for option in ("-Werror", "-Wall", "-O2", "-g1", "ccache"):
        assert option not in command, f"{option} is used for the application's own files: {command}"
folders = set(re.findall(r"_deps/terrane-src/src/(\S+)/\w+\.c", " ".join([units, *map(str, commands)])))
of_client = re.compile(r"(client|common|net/(frames|rpc|stubs)|document(?!/(geo|pipeline|text)))(/.*)?")
assert folders and all(map(of_client.fullmatch, folders)), f"more than the client is built: {folders}"
assert any("terrane" in str(file) for file in commands), "the client is not built"
