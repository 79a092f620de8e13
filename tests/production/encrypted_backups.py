"""Backups with a key, and with a directory that only the command reaches."""
import json
import os
import shutil

from archives import contents
from site_of_test import Cluster, Site

KEY = ("--key-file", "key")


def refuse_wrong_keys_and_changed_bytes(site: Site) -> None:
    source = Cluster(site, secured=False)
    orders = source.mongo().shop.orders
    source.run("collection", "create", "shop.orders", "--chunks", "2")
    orders.insert_many({"_id": number, "secret": "card 4711", "pad": os.urandom(500)} for number in range(6000))
    (site.work / "key").write_text("correct horse battery staple\n")
    (site.work / "saved-by-notepad").write_bytes(b"\xef\xbb\xbfcorrect horse battery staple\r\n")
    (site.work / "short").write_text("1234\n")
    site.refused("needs at least 16", "backup", "create", "backup", "--key-file", "short", "--dir", "cluster")
    (site.work / "longest").write_text("k" * 4096 + "\n")
    source.run("backup", "create", "other", "--key-file", "longest")
    (site.work / "long").write_text("k" * 4097)
    site.refused("at most 4096", "backup", "create", "backup", "--key-file", "long", "--dir", "cluster")
    site.refused("--key-command has failed", "backup", "create", "backup", "--key-command", "cat key; false", "--dir", "cluster")
    assert source.ask("backup", "create", "backup", *KEY)["relayed_bytes"] == 0
    orders.update_many({"_id": {"$lt": 100}}, {"$set": {"secret": "card 4712"}})
    orders.create_index("secret")
    assert source.ask("backup", "create", "backup", "--key-command", "cat saved-by-notepad", "--through-command")["relayed_bytes"] > 0
    files = sorted(path.relative_to(site.work / "backup") for path in (site.work / "backup").rglob("*") if path.is_file())
    assert {file.name.split("-")[0] for file in files} == {"manifest.json", "documents", "writes", "changes", "catalog", "copy"}
    for file in files:
        stored = (site.work / "backup" / file).read_bytes()
        assert not any(word in stored for word in (b"card 47", b"secret", b"orders")) and not stored.startswith(b"\x28\xb5\x2f\xfd")
    assert json.loads(site.run("backup", "list", "backup", "--json"))["encrypted"]

    target = Cluster(site, "--shards", "3", name="target", secured=False)
    for command in (["restore", "backup", "--dir", "target"], ["backup", "create", "backup", "--dir", "cluster"],
                    ["backup", "verify", "backup"], ["backup", "prune", "backup", "--keep", "1h"]):
        site.refused("give its key", *command)
        site.refused("the key is wrong", *command, "--key-command", "echo correct horse battery stable")
    source.run("backup", "create", "plain")
    site.refused("is not encrypted", "restore", "plain", *KEY, "--dir", "target")

    def refuses(cause: str, name: str, content: bytes) -> None:
        shutil.rmtree(site.work / "changed", ignore_errors=True)
        (shutil.copytree(site.work / "backup", site.work / "changed") / name).write_bytes(content)
        site.refused(cause, "restore", "changed", *KEY, "--dir", "target")

    for file in files[:-1]:
        content = bytearray((site.work / "backup" / file).read_bytes())
        content[len(content) // 2] ^= 1
        if file.name != "catalog-000001.pb.zst":  # the last moment does not need it
            refuses(f"{file.name} is damaged", str(file), content)
    catalogs = [file for file in files if file.name.startswith("catalog")]
    refuses("not written under this name", str(catalogs[-1]), (site.work / "backup" / catalogs[0]).read_bytes())
    assert target.ask("collection", "list")["collections"] == []

    for options, is_relayed in ((), False), (("--through-command",), True):
        restored = target.ask("restore", "backup", *KEY, *options)
        assert (restored["relayed_bytes"] > 0, restored["moment_documents"]) == (is_relayed, 6000), restored
        assert contents(target) == contents(source)
        target.mongo().drop_database("shop")

    # The shards see the same path, but another directory.
    if os.geteuid() == 0:
        (site.work / "private").mkdir()
        script = 'mount -t tmpfs none private; "$0" backup create private/b --dir cluster && "$0" restore private/b --dir target'
        done = site.attempt(before=("unshare", "--mount", "sh", "-ec", script))
        assert (done.returncode, done.stdout.count("passed through this command")) == (0, 2), done.stdout + done.stderr
        assert contents(target) == contents(source) and not list((site.work / "private").iterdir())
