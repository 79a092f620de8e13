#!/usr/bin/python3 -B
"""CI must run each slow test sooner or later: turns_test.py BUILD_DIRECTORY, in which all tests are built"""
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import turns

BUILD = Path(sys.argv.pop(1))
SUBJECTS = turns.parse("""
after src/a
after tests/a.py
0 10 a0
1 10 a1
9 10 a9
after src/b src/a/deep
2 30 b2
3 10 b3
""")


def names(tests: list[turns.SlowTests]) -> str:
    return " ".join(test.pattern for test in tests)


class Choice(unittest.TestCase):
    def test_runs_only_the_turn_without_changes(self) -> None:
        self.assertEqual(names(turns.choose(SUBJECTS, 2, [["src/ab/x.cc", "README.md"]], 1000)[0]), "b2")

    def test_adds_the_subjects_that_have_changed(self) -> None:
        for file in ("src/a/inner/x.cc", "tests/a.py"):
            self.assertEqual(names(turns.choose(SUBJECTS, 2, [[file]], 1000)[0]), "b2 a1 a0 a9")

    def test_shares_the_seconds_among_the_subjects(self) -> None:
        chosen, waiting = turns.choose(SUBJECTS, 0, [["src/a/x.cc", "src/b/x.cc"]], 35)
        self.assertEqual((names(chosen), names(waiting)), ("a0 a9 b3 a1", "b2"))

    def test_prefers_the_newest_change(self) -> None:
        self.assertEqual(names(turns.choose(SUBJECTS, 5, [["src/b/x.cc"], ["src/a/x.cc"]], 40)[0]), "b3 b2")

    def test_prefers_the_subject_that_is_closest_to_the_file(self) -> None:
        self.assertEqual(names(turns.choose(SUBJECTS, 5, [["src/a/deep/x.cc"]], 50)[0]), "b3 b2 a1")

    def test_builds_a_release_only_in_its_turn(self) -> None:
        subjects = turns.parse("after src\n1 5 upgrade\n1 1 releases\\.one")
        for archive, turn, chosen in (BUILD, 0, 2), (BUILD / "none", 0, 0), (BUILD / "none", 1, 2):
            with mock.patch.object(turns, "RELEASES", archive):
                self.assertEqual(len(turns.choose(subjects, turn, [["src/x.cc"]], 100)[0]), chosen)

    def test_refuses_a_turn_that_never_comes(self) -> None:
        with self.assertRaisesRegex(SystemExit, "slow_tests.txt:2"):
            turns.parse("after src\n10 5 never")


class History(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.object(turns, "ROOT", self.root))
        self.enterContext(mock.patch.dict(os.environ, TERRANE_BASE=""))
        turns.git("init", "--quiet")

    def commit(self, file: str, hour: int) -> None:
        (self.root / file).write_text(str(hour))
        turns.git("add", ".")
        subprocess.run("git -c user.name=test -c user.email=test@localhost commit --quiet --message test".split(), cwd=self.root,
                       env=dict(os.environ, GIT_COMMITTER_DATE=f"{1_700_000_000 + hour * 3600} +0000"), check=True)

    def test_ten_successive_commits_have_all_turns(self) -> None:
        for hour in range(13):
            self.commit("file", hour)
        self.assertEqual({turns.turn_of(f"HEAD~{back}") for back in range(10)}, set(range(turns.TURNS)))

    def test_changes_are_those_of_the_last_commits_and_of_the_checkout(self) -> None:
        for file, hour in (("edited", 0), ("old", 1), ("recent", 10), ("last", 11)):
            self.commit(file, hour)
        (self.root / "edited").write_text("again")
        (self.root / "new").touch()
        self.assertEqual(turns.changes_of("HEAD"), [["edited", "new"], ["last"], ["recent"]])
        self.assertEqual(turns.changes_of("HEAD~1"), [["recent"]])
        os.environ["TERRANE_BASE"] = "HEAD~3"
        self.assertEqual(turns.changes_of("HEAD")[-1], ["old"])

    def test_names_a_base_that_the_clone_lacks(self) -> None:
        self.commit("file", 0)
        os.environ["TERRANE_BASE"] = "elsewhere"
        with self.assertRaisesRegex(SystemExit, "needs the history.*elsewhere"):
            turns.changes_of("HEAD")


class RealList(unittest.TestCase):
    subjects = turns.parse((turns.ROOT / "tests/build/slow_tests.txt").read_text())
    slow = [test for subject in subjects for test in subject.tests]

    def names_without(self, tests: list[turns.SlowTests]) -> set[str]:
        return {test.name for test in turns.all_but(BUILD, turns.expression(tests))}

    def test_names_only_paths_that_exist(self) -> None:
        self.assertEqual([path for subject in self.subjects for path in subject.paths if not (turns.ROOT / path).exists()], [])

    def test_a_change_of_one_subject_runs_all_its_tests(self) -> None:
        self.assertEqual([subject.paths for subject in self.subjects
                          if sum(test.seconds for test in subject.tests) > turns.SECONDS_FOR_CHANGES], [])

    def test_each_line_names_a_test(self) -> None:
        every = self.names_without([]) | {"packaging.ArchiveMovesAChunkWithGlibc234"}  # Debian 13 lacks this test
        self.assertEqual([test.pattern for test in self.slow if not any(re.fullmatch(test.pattern, name) for name in every)], [])

    def test_ten_turns_run_each_test(self) -> None:
        run = [self.names_without([test for test in self.slow if test.turn != turn]) for turn in range(turns.TURNS)]
        self.assertEqual(set().union(*run), self.names_without([]))

    def test_a_slow_test_brings_its_slow_fixture(self) -> None:
        others = [test for test in self.slow if "MongoshShows" not in test.pattern]
        self.assertIn("drivers.InstallsLockedPackages", self.names_without(others))

    def test_only_slow_tests_need_an_older_release(self) -> None:
        self.assertEqual(len([name for name in self.names_without(self.slow) if name.startswith("releases.")]), 1)


unittest.main()
