#!/usr/bin/python3
"""Proves that the build refuses wrong arrows: each library is asked, with the include paths that its own sources get, to
find each header of src and one of RocksDB. What ARROWS allows must be found, all else must fail."""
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
    "stubs": ["common"],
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
    "backup": ["archive", "client", "routing"],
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


def preprocess(library, text):
    with open(os.path.join(INCLUDES, library)) as file:
        paths = [f"-I{line}" for line in file.read().split("\n") if line]
    return subprocess.run([COMPILER, "-std=c++23", "-E", "-P", "-x", "c++", "-", *paths], input=text, capture_output=True, text=True)


def folder_of(file):
    """The folder of the library that has the file."""
    folder = os.path.dirname(file)
    return folder if os.path.exists(f"{SOURCE}/src/{folder}/CMakeLists.txt") else folder_of(folder)


FILES = {}  # by the folder of their library
for path in glob.glob("**/*.[hc]*", root_dir=f"{SOURCE}/src", recursive=True):
    if path.endswith((".h", ".cc")):
        FILES.setdefault(folder_of(path), []).append(path)
FOLDERS = {os.path.basename(folder): folder for folder in FILES}


built = set(os.listdir(INCLUDES))
# src/server has the mains, which may include everything.
folders = FOLDERS.keys() - {"server"}
assert folders == built == ARROWS.keys(), f"these need a terrane_library and ARROWS: {(folders ^ built) | (folders ^ ARROWS.keys())}"
assert sorted(entry.name for entry in os.scandir(f"{SOURCE}/src") if entry.is_dir()) == sorted(ORDER)
for library, others in ARROWS.items():
    for other in others:
        user, used = (FOLDERS[name].split("/")[0] for name in (library, other))
        assert ORDER.index(used) <= ORDER.index(user), f"{library} uses {other}, but src/{used} comes after src/{user}"

for pair in NEVER:
    assert pair[1] not in reachable(pair[0]), pair

wrong = []
# The compiler first looks beside the including file, so a relative path would pass all arrows.
for path in (path for files in FILES.values() for path in files):
    with open(f"{SOURCE}/src/{path}") as source:
        wrong += [f"src/{path} includes {header} by a relative path" for header in re.findall(r'^#include "(.*)"', source.read(), re.M)
                  if os.path.exists(os.path.join(SOURCE, "src", os.path.dirname(path), header))]
headers = {file: os.path.basename(folder) for folder, files in FILES.items() for file in files if file.endswith(".h")}
questions = "".join(f'#if __has_include("{header}")\n{header}\n#endif\n' for header in headers)
for library in sorted(built):
    found = set(preprocess(library, questions).stdout.split())
    allowed = {header for header, owner in headers.items() if owner in reachable(library)}
    wrong += [f"{library} can include {header}, but must not" for header in sorted(found - allowed)]
    wrong += [f"{library} can not include {header}, but may" for header in sorted(allowed - found)]
    said = preprocess(library, '#include "rocksdb/version.h"').stderr
    if ("only src/storage may include rocksdb/" in said) == (library == "storage"):
        wrong.append(f"{library} with a header of RocksDB: {said or 'it compiles'}")

print(f"{len(built)} libraries have each tried {len(headers)} headers")
for text in wrong:
    print("WRONG:", text)
sys.exit(1 if wrong else 0)
