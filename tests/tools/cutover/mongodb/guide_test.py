#!/usr/bin/python3
"""Pastes the commands of docs/operations/from-mongodb.md into a shell, while an application reads and writes.

usage: guide_test.py TERRANE
"""
import json
import os
import re
import shlex
import signal
import subprocess
import unittest

from case import MongodbCase
from rig import HERE, SECRET, differences
from writers import Counters, Threads, fill_orders

GUIDE = (HERE.parents[3] / "docs/operations/from-mongodb.md").read_text()
# In this order.
EXPECTED = [r"following: MongoDB takes the writes", r"shop\.orders\n  compared +2000 documents: equal", r"no differences",
            r"replayed \d+ reads? of \d+ shapes?", r"switched: Terrane takes the writes", r"following: MongoDB takes the writes",
            r"switched: Terrane takes the writes", r"the cutover is finished"]


class Guide(MongodbCase):
    shape = {"secured": True}

    def test_leads_to_terrane_and_back(self) -> None:
        rig = self.rig
        roles = re.search(r"roles: (\[.*\])", GUIDE)
        assert roles and "{slowms: 0}" in GUIDE
        rig.root.admin.command("updateUser", "cutover", pwd=SECRET, roles=json.loads(roles[1]))
        fill_orders(rig.root, 2000, is_sharded=False)
        Counters.prepare(rig)
        self.theirs.command("profile", 0, slowms=0)
        reader = Threads(1, lambda _: rig.source.shop.orders.count_documents({"total": {"$gt": 100}}))
        self.addCleanup(reader.end)
        writer = Counters(rig, writers=1, sides=("mongodb",))
        self.addCleanup(writer.end)

        script = "".join(re.findall(r"^```sh\n(.*?)^```", GUIDE, re.M | re.S))
        for example, real in (("mongodb://cutover@db1,db2,db3/?replicaSet=rs", rig.uri), ("mongodb://terrane1:27017", rig.target_uri),
                              ("--for 1m", "--for 1s")):
            self.assertIn(example, script)
            script = script.replace(example, real)
        # On a busy machine, `shadow` may find a read slower.
        function = f'terrane() {{ {shlex.join(rig.command)} "$@" || [ "$2" = shadow ]; }}'
        with subprocess.Popen(["bash", "-ec", f"{function}\n{script}wait"], cwd=rig.folder, text=True, env=rig.environment,
                              stdout=subprocess.PIPE, start_new_session=True) as shell:
            try:
                output = shell.communicate(timeout=300)[0]
            except subprocess.TimeoutExpired:
                os.killpg(shell.pid, signal.SIGKILL)
                raise
        self.assertEqual(shell.returncode, 0, output)
        self.assertRegex(output, r"(?s)" + ".*".join(EXPECTED))
        self.assertNotRegex(output, "  (refused|different|no index) ")
        writer.end()
        self.assertEqual((writer.errors, differences(rig.root, rig.admin)), ([], []))
        self.assertEqual(self.ours.counts.find_one({"_id": 0})["n"], writer.counts[0])
        self.assert_closed(rig.source.shop.orders)


if __name__ == "__main__":
    unittest.main()
