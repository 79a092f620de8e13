"""The command of each release, and so its C++ client, works with a new cluster."""
import json
import subprocess

import releases
from site_of_test import Cluster, Site

DOCUMENTS = 2000


def commands_work(site: Site, release: str) -> None:
    program = releases.command_of(site, release)
    cluster = Cluster(site, "--shards", "2", secured=False)

    def run(*words: str, exit_code: int = 0) -> str:
        done = subprocess.run([str(program), *words, "--proxy", cluster.proxy], capture_output=True, text=True, cwd=site.work, check=False)
        assert done.returncode == exit_code, f"{release}: terrane {' '.join(words)}: {done.returncode} {done.stdout}{done.stderr}"
        return done.stdout

    name = f"shop.of_{release}"
    run("collection", "create", name, "--shard-key", '{"_id": 1}')
    (site.work / "orders.ndjson").write_text("".join(f'{{"_id": {n}, "n": {n % 10}}}\n' for n in range(DOCUMENTS)))
    run("import", "--collection", name, "orders.ndjson")
    run("insert", name, '{"_id": 7}', exit_code=1)
    run("insert", name, '{"_id": -1, "n": 3}')
    run("update", name, '{"_id": -1}', '{"$inc": {"n": 97}}')
    run("replace", name, '{"_id": 1}', '{"_id": 1, "n": 100}')
    run("delete", name, '{"_id": 2}')
    run("chunk", "split", name, "--at", '{"_id": 1000}')
    owner = json.loads(run("chunk", "list", name, "--json"))["chunks"][0]["chunk"]["shard"]
    run("chunk", "move", name, "--key", '{"_id": 0}', "--to", "s2" if owner == "s1" else "s1", "--wait")
    assert [json.loads(line) for line in run("find", name, '{"n": 100}').splitlines()] == [{"_id": -1, "n": 100}, {"_id": 1, "n": 100}]
    assert run("count", name).replace(",", "") == f"{DOCUMENTS}\n"
    if release != releases.FIRST:
        run("index", "create", name, '{"n": 1}')
        assert "n_1" in run("index", "list", name)
        totals = run("aggregate", name, '[{"$match": {"n": 100}}, {"$group": {"_id": 0, "sum": {"$sum": "$n"}}}]')
        assert json.loads(totals) == {"_id": 0, "sum": 200}
    run("export", "--collection", name, f"{release}.ndjson")
    assert len((site.work / f"{release}.ndjson").read_text().splitlines()) == DOCUMENTS
    assert name in run("collection", "list") and "s2" in run("shard", "list")
    run("migration", "list")
    run("check")
    run("status")
