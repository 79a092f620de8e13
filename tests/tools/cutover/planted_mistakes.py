#!/usr/bin/python3
"""Plants five known mistakes into the cutover, one at a time, and checks that a test finds each.

It compiles changed copies of src/tools/cutover into a temporary `terrane`, so the product has no switch for them.

usage: planted_mistakes.py BUILD_DIRECTORY
"""
import os
import re
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

TESTS = Path(__file__).resolve().parent
SOURCES = TESTS.parents[2] / "src/tools/cutover"


class Mistake(NamedTuple):
    name: str
    test: str
    edits: list[tuple[str, str, str]]  # file, text, its replacement; PLANTED is true in the run for this mistake


NEW_MARKER = "  const int64_t number = RandomNumber();"
COUNT_ROWS = "  progress->rows += std::ssize(ids);"
MISTAKES = [
    Mistake("no marker", "follow_test.py Follow.test_waits_for_a_commit_that_the_log_shows_before_select_does", [
        ("mysql/log_follower.cc", NEW_MARKER, """if (PLANTED) {
          static int64_t at = 0;
          if (at == 0) TERRANE_RETURN_IF_ERROR(marker_.Write(RandomNumber()));
          TERRANE_ASSIGN_OR_RETURN(const relational::LogPosition end, EndOfLog(sides_.mysql));
          while (at < end.offset) {
            TERRANE_ASSIGN_OR_RETURN(const std::string_view event, log_->NextEvent());
            TERRANE_RETURN_IF_ERROR(decoder_.Read(event, collector_));
            at = std::max<int64_t>(at, relational::LogBytes(event.substr(13)).Little(4));
          }
          return Copy(collector_.Take());
        }""" + NEW_MARKER)]),
    Mistake("ignored cascades", "follow_test.py Follow.test_follows_chains_of_cascades", [
        ("mysql/to_terrane.cc", "if (fresh.empty())", "if (PLANTED || fresh.empty())")]),
    Mistake("deletes by range", "follow_test.py Follow.test_keeps_documents_whose_keys_mysql_sorts_in_another_order", [
        ("mysql/pass.cc", COUNT_ROWS, """if (PLANTED && after && !ids.empty()) {
          document::ArrayBuilder kept;
          for (const auto& id : ids) kept.Add(id);
          const auto range = document::Builder().Append("$gt", progress->after).Append("$lte", ids.back()).Append("$nin", kept);
          std::vector<v1::BulkOperation> deletes;
          const auto cursor = sides.terrane.Find(shape.collection, {.filter = document::Builder().Append("_id", range).Finish()});
          while (const auto found = cursor->Next().value())
            deletes.emplace_back().mutable_remove()->set_filter(
                document::Builder().Append("_id", *document::FindDirect(*found, "_id")).Finish());
          if (!deletes.empty())
            TERRANE_RETURN_IF_ERROR(sides.terrane.BulkWrite(shape.collection, deletes, {.writer = sides.writer}).status());
        }""" + COUNT_ROWS),
        # A tool expects its own deletes in the change stream, and does not copy their rows again.
        ("mysql/change_feed.cc", "i < changed.size();", "i < changed.size() && !PLANTED;")]),
    Mistake("an unchecked position", "mishap_test.py Mishaps.test_reset_of_the_log_that_leaves_the_position_valid", [
        ("mysql/log_follower.cc", "if (!last_number_ && marker->number", "if (!PLANTED && !last_number_ && marker->number")]),
    Mistake("late writes of a dead tool", "switch_test.py Switch.test_refuses_a_late_write_of_a_tool_that_has_stood_still", [
        ("mysql/mysql_source.cc", "set_closed(closed)", "set_closed(closed && !PLANTED)"),
        ("mysql/to_terrane.cc", "sides_.writer", "PLANTED ? 0 : sides_.writer")]),
]


def commands_of(build: Path, target: str) -> list[str]:
    return subprocess.run(["ninja", "-t", "commands", target], cwd=build, check=True, capture_output=True, text=True).stdout.splitlines()


def build_with_mistakes(build: Path, folder: Path) -> Path:
    texts = {str(path.relative_to(SOURCES)): path.read_text() for path in sorted(SOURCES.rglob("*.cc"))}
    for mistake in MISTAKES:
        for file, old, new in mistake.edits:
            assert texts[file].count(old) == 1, f"{file} no longer has exactly one: {old}"
            texts[file] = texts[file].replace(old, new.replace("PLANTED", f'IsPlanted("{mistake.name}")'))
    source, objects, program = folder / "all.cc", folder / "all.o", folder / "terrane"
    source.write_text('#include <cstdlib>\n#include <string>\n#include "tools/relational/log_bytes.h"\n'
                      'static bool IsPlanted(const std::string& name) { return name == getenv("TERRANE_PLANTED"); }\n'
                      + "".join(texts.values()))
    compiler = next(line for line in commands_of(build, "cutover") if re.search(r" -o src/tools/cutover/\S+\.o -c ", line))
    subprocess.run([*shlex.split(compiler.split(" -MD ")[0]), "-w", "-c", source, "-o", objects], cwd=build, check=True)
    link = commands_of(build, "terrane")[-1].replace("-o bin/terrane", f"{objects} -o {program}")
    subprocess.run(link.replace("src/tools/cutover/libterrane_cutover.a", ""), shell=True, cwd=build, check=True)
    (folder / "terrane-node").symlink_to(build / "bin" / "terrane-node")
    return program


def run_test(program: Path, test: str, planted: str) -> subprocess.CompletedProcess[str]:
    file, name = test.split()
    return subprocess.run([sys.executable, "-B", TESTS / file, program, name], env=dict(os.environ, TERRANE_PLANTED=planted),
                          capture_output=True, text=True, check=False)


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        program = build_with_mistakes(Path(sys.argv[1]).resolve(), Path(folder))
        for mistake in MISTAKES:
            sound = run_test(program, mistake.test, "nothing")
            assert sound.returncode == 0, sound.stderr
            finding = re.search(r"^AssertionError: (.*)", run_test(program, mistake.test, mistake.name).stderr, re.MULTILINE)
            assert finding and "gave up" not in finding[1], f"{mistake.test} has not found: {mistake.name}"
            print(f"found: {mistake.name} ({finding[1][-100:]})", flush=True)


if __name__ == "__main__":
    main()
