#!/usr/bin/python3
"""Runs ctest, then names the slowest tests and all that could not run: run_tests.py BUILD_DIRECTORY [CTEST-ARGS...]

If the variable CI is set, a test that could not run is a failure.
"""
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from xml.etree import ElementTree

SLOWEST = 20
# Seconds after which a test counts as hanging, unless it has a limit of its own. Slow machines stay far below that.
TIMEOUT = 14_400 if os.environ.get("TERRANE_LONG") else 900


def tools_among_tests(build: str) -> set[str]:
    """GoogleTest's DISABLED_ marks what is only run by hand, such as the maker of a fixture."""
    listed = json.loads(subprocess.check_output(["ctest", "--test-dir", build, "--show-only=json-v1"]))
    return {test["name"] for test in listed["tests"] if any(".DISABLED_" in word for word in test.get("command", []))}


def why_not_run(case: ElementTree.Element) -> str | None:
    output = case.findtext("system-out", "")
    if case.get("status") == "disabled":
        return "it is switched off on this machine"
    if (skipped := case.find("skipped")) is not None:
        given = re.search(r": Skipped\n(.+)", output)
        return given[1] if given else skipped.get("message", "skipped")
    if partly := re.search(r"^OK \(skipped=(\d+)\)$", output, re.M):
        return f"unittest skipped {partly[1]} of its cases"
    return None


def summarize(cases: list[ElementTree.Element]) -> int:
    """Returns how many tests could not run."""
    if len(cases) > SLOWEST:
        print(f"\nThe slowest {SLOWEST}:")
        for seconds, name in sorted(((float(case.attrib["time"]), case.attrib["name"]) for case in cases), reverse=True)[:SLOWEST]:
            print(f"{seconds:7.1f} s  {name}")
    failed = [f"failed: {case.get('name')}" for case in cases if case.get("status") == "fail"]
    not_run = [f"could not run: {case.get('name')}: {why}" for case in cases if (why := why_not_run(case))]
    print("", *failed, *not_run, sep="\n")
    print(f"{len(cases) - len(failed) - len(not_run)} passed, {len(failed)} failed, {len(not_run)} skipped")
    return len(not_run)


def main(build: str, arguments: list[str]) -> int:
    # Tests with real processes often wait for timers and disks.
    jobs = max(2, len(os.sched_getaffinity(0)) * 3 // 2)
    tools = tools_among_tests(build)
    with tempfile.TemporaryDirectory() as work:
        if "--output-junit" not in arguments[:-1]:
            arguments = ["--output-junit", f"{work}/results.xml", *arguments]
        results = Path(build, arguments[arguments.index("--output-junit") + 1])
        status = subprocess.call(["ctest", "--test-dir", build, "--output-on-failure", "--no-tests=error", "--no-label-summary",
                                  "--test-output-truncation", "head", "--timeout", str(TIMEOUT), "-j", str(jobs), *arguments])
        cases = ElementTree.parse(results).findall("testcase") if results.exists() else []
    cases = [case for case in cases if case.get("name") not in tools]
    if cases and summarize(cases) and os.environ.get("CI", "") not in ("", "0", "false"):
        print("In CI every test must run.")
        return status or 1
    return status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2:]))
