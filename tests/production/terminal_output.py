"""Control characters in names and values, on a terminal and in a pipe."""
import contextlib
import json
import os
import pty
import re
import subprocess

from site_of_test import Cluster, Site

STEERS = "a\x1b[2J\x9b2J\x07\x7f\rb"
CONTROLS = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f]")


def on_terminal(cluster: Cluster, *words: str) -> str:
    ours, theirs = pty.openpty()
    command = subprocess.Popen([cluster.site.terrane, *words, "--dir", cluster.directory], stdin=subprocess.DEVNULL, stdout=theirs,
                               stderr=theirs, cwd=cluster.site.work, env=cluster.site.environment)
    os.close(theirs)
    shown = b""
    with contextlib.suppress(OSError):  # Linux ends it with an error
        while part := os.read(ours, 65536):
            shown += part
    os.close(ours)
    command.wait()
    return shown.decode().replace("\r\n", "\n")


def escapes_controls_but_keeps_data(site: Site) -> None:
    cluster, name = Cluster(site, "--shards", "2", secured=False), f"shop.{STEERS}"
    cluster.mongo().shop[STEERS].insert_one({"_id": 1, "text": STEERS})
    owner = cluster.ask("chunk", "list", name)["chunks"][0]["chunk"]["shard"]
    moved = on_terminal(cluster, "chunk", "move", name, "--key", '{"_id": 1}', "--to", "s2" if owner == "s1" else "s1", "--wait")
    assert "\r" in moved and not CONTROLS.search(moved.replace("\r", "")) and "\rb" not in moved, moved  # it redraws its line
    move = str(cluster.ask("move", "list")["migrations"][0]["id"])
    for words in (("find", "shop.mistyped"), ("move", "show", move), ("move", "receipt", move), ("collection", "stats", name),
                  ("collection", "list"), ("index", "list", f"{name}x")):
        piped = subprocess.run([site.terrane, *words, "--dir", cluster.directory], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                               check=False)
        for shown in (on_terminal(cluster, *words), piped.stdout.decode()):
            assert r"a\u001b[2J\u009b2J\u0007\u007f\u000db" in shown and not CONTROLS.search(shown), (words, shown)

    shown = on_terminal(cluster, "find", name)
    assert json.loads(shown)["text"] == STEERS and not CONTROLS.search(shown), shown
    assert not CONTROLS.search(on_terminal(cluster, "export", name, "-", "--format", "csv").replace("\r", ""))
    assert "\x9b2J" in cluster.run("find", name) and "\x9b2J" in cluster.run("collection", "list", "--json")
    for form in ("csv", "bson", "json"):
        cluster.run("export", name, f"file.{form}", "--format", form)
        piped = subprocess.run([site.terrane, "export", name, "-", "--format", form, "--dir", cluster.directory], capture_output=True,
                               check=True)
        assert piped.stdout == (site.work / f"file.{form}").read_bytes(), form
