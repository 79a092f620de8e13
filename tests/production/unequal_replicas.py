"""One replica has other libraries, damaged data or an older version."""
import os
import subprocess
from pathlib import Path
from typing import Any

import pymongo

from nodes_of_test import Node, driver, three_nodes
from site_of_test import Site, free_address, wait_until

OTHER_STEMMER = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <string.h>
void *sb_stemmer_new(const char *name, const char *code) {
  void *(*real)(const char *, const char *) = dlsym(RTLD_NEXT, "sb_stemmer_new");
  return real(strcmp(name, "dutch") ? name : "german", code);
}
"""


def with_other_snowball(site: Site) -> tuple[str, ...]:
    """The words before a command that give it another stemmer for Dutch."""
    library = site.work / "stemmer.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-x", "c", "-o", str(library), "-"], input=OTHER_STEMMER, text=True, check=True)
    return "env", f"LD_PRELOAD={library}", f"ASAN_OPTIONS={site.environment.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0"


def make_leader(node: Node, number: int) -> None:
    def leads() -> bool:
        node.site.attempt("shard", "step-down", "s1", "--to", str(number), "--proxy", node.address)
        return any(shard["leader_endpoint"] == node.address for shard in node.status().get("shards", []))

    wait_until(leads, f"node {number} leads")


def expect_duplicate(users: Any) -> None:
    try:
        users.insert_one({"email": "ann"})
    except pymongo.errors.DuplicateKeyError:
        return
    raise AssertionError("a duplicate was stored")


def other_libraries_stop_a_replica(site: Site) -> None:
    first, second, third = three_nodes(site)
    third.kill()
    shop = driver(site, first).shop
    for collection in (shop.users, shop.notes):
        collection.insert_one({"email": "ann", "bio": "likes running"})
        collection.create_index([("bio", "text")])
    shop.users.create_index("email", unique=True)
    expect_duplicate(shop.users)

    third.start(with_other_snowball(site))
    named = f"replica 3 of shard s1 at {third.address} applies no changes: index bio_text"
    wait_until(lambda: any(named in one and "drop the index" in one for one in first.status().get("problems", [])), "status names it")
    assert site.attempt("node", "maintain", second.address, "--proxy", first.address).returncode == 1

    shop.users.drop_index("bio_text")
    shop.notes.drop()
    first.await_voters(3)
    site.refused("has other libraries", "index", "create", "shop.users", '{"bio": "text"}', "--proxy", first.address)
    make_leader(third, 3)
    expect_duplicate(shop.users)
    assert shop.users.count_documents({"email": "ann"}) == 1
    first.run("verify", "shop.users")


def flip_bit_of(mark: bytes, directory: Path) -> bool:
    """Returns whether a data file has the mark."""
    places = [(path, at) for path in directory.rglob("*.sst") if (at := path.read_bytes().find(mark)) >= 0]
    for path, at in places:
        with path.open("r+b") as file:
            file.seek(at)
            file.write(bytes([mark[0] ^ 1]))
    return bool(places)


def damaged_founder_repairs_itself(site: Site) -> None:
    founder, second, _ = three_nodes(site)
    files, content = driver(site, second).shop.files, os.urandom(100_000)
    files.insert_one({"_id": 1, "content": content})
    make_leader(founder, 1)
    founder.run("collection", "compact")
    assert flip_bit_of(content[50_000:50_064], founder.directory)

    def is_repaired() -> bool:
        site.attempt("verify", "shop.files", "--proxy", second.address)  # each replica reads the document
        return "installed a checkpoint and kept the log" in founder.log()

    wait_until(is_repaired, "the founder replaces its state")
    second.await_voters(3)
    make_leader(founder, 1)
    assert files.find_one(1)["content"] == content


def damage_store(directory: Path) -> None:
    next(directory.rglob("store/db-*/CURRENT")).write_text("damaged")


def damaged_lone_node_keeps_its_data(site: Site) -> None:
    node = Node(site, "n1").start()
    node.kill()
    damage_store(node.directory)
    node.launch()
    wait_until(lambda: node.process.poll() or any(node.directory.rglob("*.damaged")), "the node meets the damage")
    assert not any(node.directory.rglob("*.damaged")) and "CURRENT" in node.log(), node.log()


def founders_of_grown_groups_start_from_their_peers(site: Site) -> None:
    """The settings of the founders name no other member."""
    addresses = {role: [free_address() for _ in range(3)] for role in ("meta", "shard")}
    metadata, proxy = ",".join(addresses["meta"]), Node(site, "proxy")

    def start(role: str, number: int) -> "subprocess.Popen[bytes]":
        members = ",".join(f"{i}={address}" for i, address in enumerate(addresses[role], 1))
        return site.spawn([f"{site.terrane}-{role}", "--dir", f"{role}{number}", "--listen", addresses[role][number - 1],
                           "--cluster", "shop", "--replica", str(number), *(["--join", "--members", members] if number > 1 else []),
                           *(["--name", "s1", "--metadata", metadata] if role == "shard" else [])], f"{role}{number}.log")

    founders = [start(role, 1) for role in addresses]
    site.spawn([f"{site.terrane}-proxy", "--dir", "proxy", "--listen", proxy.address, "--metadata", metadata], "proxy.log")
    wait_until(lambda: any(shard["leader_endpoint"] for shard in proxy.status().get("shards", [])), "the shard serves")
    for number in (2, 3):
        for role, command in (("meta", "metadata add"), ("shard", "shard replica add s1 --replica")):
            start(role, number)
            words = [*command.split(), str(number), "--endpoint", addresses[role][number - 1], "--proxy", proxy.address]
            wait_until(lambda: site.attempt(*words).returncode == 0, "the group grows")
    proxy.await_voters(3)
    for founder in founders:
        founder.kill()
        founder.wait()
    damage_store(site.work / "shard1")
    (site.work / "meta1/data/state/metadata.snapshot").write_text("damaged")
    for role in addresses:
        founder = start(role, 1)
        wait_until(lambda: founder.poll() or any((site.work / f"{role}1").rglob("*.damaged")), "the founder meets the damage")
        assert founder.poll() is None, f"the founder of {role} has ended"
    proxy.await_voters(3)


def upgrade_names_an_old_leader(site: Site) -> None:
    older = "--test-feature-level=18"
    old = Node(site, "n1", older).start()
    new = Node(site, "n2", "--join", old.address).start()  # it cannot lead, because it votes only with a third one
    wait_until(lambda: any(node["feature_level"] > 18 for node in old.status().get("metadata", [])), "the leader knows the new node")
    for node in (old, new):
        site.refused(f"metadata node 1 at {old.address} runs an older version", "upgrade", "finish", "--proxy", node.address)
    old.kill()
    old.flags.remove(older)
    old.start()
    wait_until(lambda: site.attempt("upgrade", "finish", "--proxy", new.address).returncode == 0, "the upgrade ends")
    assert new.status()["feature_level"] > 18
