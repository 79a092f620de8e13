#!/usr/bin/python3
"""Proves that the build refuses wrong arrows: each library is asked, with the include paths that its own sources get, to
include a header of every other library and one of RocksDB. What docs/internals/architecture.md allows must be found, all else must
fail."""
import concurrent.futures
import glob
import os
import re
import subprocess
import sys

COMPILER, SOURCE, INCLUDES = sys.argv[1:]

# A folder of src uses only itself and earlier ones.
ORDER = ["common", "document", "net", "storage", "raft", "cluster", "migration", "client", "shard", "metadata", "proxy", "backup",
         "tools", "server"]
# Direct arrows; what they lead to is allowed too.
ARROWS = {
    "common": [],
    "document": ["common"],
    "text": ["document"],
    "geo": ["document"],
    "pipeline": ["document"],
    "workload": ["document"],
    "routing": ["document"],
    "frames": ["common"],
    "stubs": [],
    "rpc": ["frames", "stubs"],
    "health": ["rpc"],
    "access": ["rpc", "pipeline", "workload"],
    "web": ["rpc"],
    "raft": ["common"],
    "replication": ["raft", "rpc"],
    "storage": ["common"],
    "planner": ["document", "storage"],
    "ownership": ["storage", "rpc"],
    "transfer": ["ownership"],
    "archive": ["document"],
    "shard": ["archive", "transfer", "health", "replication", "pipeline", "planner", "routing"],
    "migration": ["rpc"],
    "balancer": ["common"],
    "node_planner": ["common"],
    "metadata": ["replication", "migration", "balancer", "node_planner", "health", "access", "pipeline", "routing"],
    "proxy": ["pipeline", "routing", "health", "access"],
    "mongo": ["proxy"],
    "console": ["proxy", "web"],
    "client": ["document", "rpc"],
    "local_cluster": ["client"],
    "node": ["metadata", "shard", "proxy", "client", "local_cluster"],
    "formats": ["document"],
    "relational": ["document"],
    "cutover": ["relational", "importer", "pipeline", "access"],
    "streams": ["backup"],
    "backup": ["archive", "client"],
    "importer": ["client", "formats"],
    "tools": ["local_cluster", "access", "cutover", "streams", "importer", "geo", "health"],
}
# Named by the architecture as what must never be: roles do not include each other.
NEVER = [("proxy", "shard"), ("shard", "proxy"), ("shard", "metadata"), ("proxy", "metadata"), ("client", "proxy"),
         ("migration", "metadata"), ("migration", "shard"), ("transfer", "shard"), ("ownership", "transfer"),
         ("raft", "replication"), ("common", "document")]


def reachable(library):
    found = {library}
    for other in ARROWS[library]:
        found |= reachable(other)
    return found


def preprocess(library, *headers):
    """None if the headers can be included, else what the compiler said."""
    with open(os.path.join(INCLUDES, library)) as file:
        paths = [line for line in file.read().split("\n") if line]
    command = [COMPILER, "-std=c++20", "-M", "-x", "c++", "-", "-o", os.devnull]
    for path in paths:
        command += ["-I", path]
    run = subprocess.run(command, input="".join(f'#include "{header}"\n' for header in headers), capture_output=True, text=True)
    return None if run.returncode == 0 else run.stderr


# Where the smallest header is an inner one.
PUBLIC = {"storage": "storage/digest.h"}


def folder_of(file):
    """The folder of the library that has the file."""
    folder = os.path.dirname(file)
    return folder if os.path.exists(f"{SOURCE}/src/{folder}/CMakeLists.txt") else folder_of(folder)


FILES = {}  # by the folder of their library
for path in glob.glob("**/*.[hc]*", root_dir=f"{SOURCE}/src", recursive=True):
    if path.endswith((".h", ".cc")):
        FILES.setdefault(folder_of(path), []).append(path)
FOLDERS = {os.path.basename(folder): folder for folder in FILES}


def header_of(library):
    """One with few includes, to be quick: a wrong arrow is found at the first line anyway."""
    headers = [file for file in FILES[FOLDERS[library]] if file.endswith(".h")]
    return PUBLIC.get(library) or min(headers, key=lambda header: os.path.getsize(f"{SOURCE}/src/{header}"))


built = set(os.listdir(INCLUDES))
# src/server has the mains, which may include everything.
folders = FOLDERS.keys() - {"server"}
assert folders == built == ARROWS.keys(), f"these need a terrane_library and ARROWS: {(folders ^ built) | (folders ^ ARROWS.keys())}"
assert sorted(entry.name for entry in os.scandir(f"{SOURCE}/src") if entry.is_dir()) == sorted(ORDER)
for library, others in ARROWS.items():
    for other in others:
        user, used = (FOLDERS[name].split("/")[0] for name in (library, other))
        assert ORDER.index(used) <= ORDER.index(user), f"{library} uses {other}, but src/{used} comes after src/{user}"
cases = []  # library, header, allowed, what a refusal must say
for library in sorted(built):
    for other in sorted(ARROWS):
        header = header_of(other)
        if header and other != library:
            cases.append((library, header, other in reachable(library), f"{header}: No such file"))
    cases.append((library, "rocksdb/db.h", library == "storage", "only src/storage may include rocksdb/"))

for pair in NEVER:
    assert pair[1] not in reachable(pair[0]), pair

wrong = []
# The compiler first looks beside the including file, so a relative path would pass all arrows.
for path in (path for files in FILES.values() for path in files):
    with open(f"{SOURCE}/src/{path}") as source:
        wrong += [f"src/{path} includes {header} by a relative path" for header in re.findall(r'^#include "(.*)"', source.read(), re.M)
                  if os.path.exists(os.path.join(SOURCE, "src", os.path.dirname(path), header))]
with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
    # The allowed headers of a library share most of their includes, so one run takes them all.
    for library in sorted(built):
        if error := preprocess(library, *(header for name, header, allowed, _ in cases if allowed and name == library)):
            wrong.append(f"src/{library} can not include a header, but may:\n{error}")
    forbidden = [case for case in cases if not case[2]]
    for (library, header, _, said), error in zip(forbidden, pool.map(lambda case: preprocess(*case[:2]), forbidden)):
        if error is None:
            wrong.append(f"src/{library} can include {header}, but must not")
        elif said not in error:
            wrong.append(f"src/{library} with {header} fails for another reason:\n{error}")

refused = sum(not allowed for _, _, allowed, _ in cases)
print(f"{len(cases)} includes tried, {refused} of them wrong arrows that must be refused, {len(built)} libraries")
if ("proxy" in built) and not any(case[0] == "proxy" and case[1].startswith("shard/") and not case[2] for case in cases):
    wrong.append("proxy -> shard was not tried")
for text in wrong:
    print("WRONG:", text)
sys.exit(1 if wrong else 0)
