#!/usr/bin/python3 -B
"""Says what the tests need that ctest would run: selection.py BUILD_DIRECTORY [CTEST-ARGS...]

The first line names the targets to build. The second is `quick` if the packages of the quick tests are enough, else `all`.

ctest learns the tests of a GoogleTest program only by running it. So this reads their names from the sources, and lets ctest
choose among them in a temporary directory. The arguments then mean the same as in the real run.
"""
import json
import re
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Test:
    name: str
    labels: list[str]
    command: list[str]


def listed(directory: Path, arguments: list[str]) -> list[Test]:
    answer = subprocess.run(["ctest", "--test-dir", str(directory), "--show-only=json-v1", *arguments], capture_output=True, text=True)
    start = answer.stdout.find("{\n")
    if start < 0:
        sys.exit(f"ctest cannot list the tests: {answer.stdout}{answer.stderr}")
    tests = json.JSONDecoder().raw_decode(answer.stdout[start:])[0]["tests"]
    return [Test(test["name"], [label for one in test.get("properties", []) if one["name"] == "LABELS" for label in one["value"]],
                 test.get("command", [])) for test in tests]


def declared(description: Path) -> list[Test]:
    """The tests of one program. terrane_test() has written its labels and its sources."""
    labels, *sources = description.read_text().splitlines()
    code = "".join(Path(source).read_text() for source in sources if Path(source).exists())
    instances = re.findall(r"^INSTANTIATE_TEST_SUITE_P\(\s*(\w+),\s*(\w+)", code, re.M)
    names = []
    for suite, case in re.findall(r"^TEST(?:_F|_P)?\(\s*(\w+),\s*(\w+)\)", code, re.M):
        names += [f"{prefix}/{suite}.{case}/" for prefix, of in instances if of == suite] or [f"{suite}.{case}"]
    return [Test(f"{description.name}.{name}", labels.split(), []) for name in names]


def chosen_among(tests: list[Test], arguments: list[str]) -> list[Test]:
    with tempfile.TemporaryDirectory() as work:
        Path(work, "CTestTestfile.cmake").write_text("".join(
            f'add_test({test.name} /bin/true)\nset_tests_properties({test.name} PROPERTIES LABELS "{";".join(test.labels)}")\n'
            for test in tests))
        return listed(Path(work), arguments)


def main(build: Path, arguments: list[str]) -> None:
    programs = {description.name: declared(description) for description in (build / "test_programs").iterdir()}
    tests = [test for test in listed(build, arguments) if not test.name.endswith("_NOT_BUILT")]
    if "--rerun-failed" not in arguments:
        tests += chosen_among([test for of_program in programs.values() for test in of_program], arguments)
    if not tests:
        sys.exit(f"no test matches {' '.join(arguments)}")
    targets, packages = set(), "quick"
    for test in tests:
        if (program := test.name.partition(".")[0]) in programs:
            targets.add(program)
        elif any(word.startswith(str(build)) for word in test.command):  # a script gets the programs by their paths
            targets.add("installed")
        if "quick" not in test.labels:
            packages = "all"
    print(*sorted(targets))
    print(packages)


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve(), sys.argv[2:])
