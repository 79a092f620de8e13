#!/usr/bin/python3
"""Shows that the model of nodes can fail: each mistake is put into a copy of src/metadata/node_planner, and some seed must find it.

usage: planted_mistakes.py [COMPILER]
"""
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
# The file, its text, and what replaces that.
MISTAKES = {
    "a voter leaves before its successor votes": ("planner.cc", "roster.voters > Needed(roster) && (!living", "(!living"),
    "a living voter leaves while another is silent": ("planner.cc", "(!living || others >= Needed(roster))", "true"),
    "a shard without a majority is repaired": ("planner.cc", "!roster.HasMajority()) return PlanWithout", "false) return PlanWithout"),
    "repairs continue in a split network": ("planner.cc", "3 * silent <= with_roles", "silent <= with_roles"),
    "repairs begin while a split heals": ("roster.cc", "snapshot.since_pause", "std::chrono::milliseconds::max()"),
    "a node under maintenance is replaced": ("roster.cc", " && !node.held", ""),
    "a spare is given to two shards": ("candidates.cc", "std::erase(spares_, spare);", ""),
    "a node starts again although its group needs it": ("stops.cc", "others > voters / 2", "others >= voters / 2"),
}
# Only the model with regions finds these.
OF_REGIONS = {
    "a region may have half of the voters": ("regions.cc", "std::max((size - 1) / 2, 1)", "(size + 1) / 2"),
    "a leader leaves its region to even out the hosts": ("leaders.cc", "Preference(next) > Preference(leader) || ", ""),
    "a silent non-voter is replaced at once": ("non_voters.cc", "Leaves(snapshot_, policy_, shard, *member)", "!member->answers"),
}


def main() -> int:
    compiler = [sys.argv[1] if len(sys.argv) > 1 else "g++", "-std=c++23", "-w"]
    libraries = subprocess.check_output(["pkg-config", "--libs", "absl_statusor", "absl_str_format", "absl_time"], text=True).split()
    missed = 0
    with tempfile.TemporaryDirectory(prefix="terrane-planted-") as directory:
        work = Path(directory)
        shutil.copytree(ROOT / "src/metadata/node_planner", work / "metadata/node_planner")

        def compile_file(source: Path) -> None:
            subprocess.run([*compiler, f"-I{work}", f"-I{ROOT}/src", f"-I{ROOT}/tests", "-c", str(source)], cwd=work, check=True)

        def simulate(*options: str) -> str:
            subprocess.run([*compiler, *map(str, work.glob("*.o")), *libraries, "-o", "simulate"], cwd=work, check=True)
            command = [str(work / "simulate"), "--seeds", "300", *options]
            return subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()

        here = Path(__file__).resolve().parent
        common = [ROOT / "src/common/base" / name for name in ("status.cc", "units.cc", "utf8.cc")]
        for source in (*work.glob("metadata/node_planner/*.cc"), here / "node_world.cc", here / "nodes_simulate.cc", *common):
            compile_file(source)
        for mistake, (name, right, wrong) in (MISTAKES | OF_REGIONS).items():
            source, compiled = work / "metadata/node_planner" / name, work / name.replace(".cc", ".o")
            text, right_object = source.read_text(), compiled.read_bytes()
            assert text.count(right) == 1, f"{name} no longer has: {right}"
            source.write_text(text.replace(right, wrong))
            compile_file(source)
            verdict = simulate("--regions") if mistake in OF_REGIONS else simulate()
            print(f"{mistake}: {verdict}")
            missed += not verdict.startswith("FAILED")
            source.write_text(text)
            compiled.write_bytes(right_object)
    return 1 if missed else 0


sys.exit(main())
