"""The entry point of the image, with what Compose files give to MongoDB's. The container is a network namespace."""
import os
import shutil
import subprocess
import sys
from typing import Any

import pymongo

from network_of_test import Network
from site_of_test import SOURCE, Site
from stand_in import LOGIN, ROOT, code_of


def entry_point(site: Site) -> list[str]:
    """With its folders in the directory of the test."""
    script = (SOURCE / "packaging/terrane-entrypoint.sh").read_text()
    folders = "DATA=/data SCRIPTS=/docker-entrypoint-initdb.d"
    assert folders in script
    (site.work / "entrypoint").write_text(script.replace(folders, f"DATA={site.work}/data SCRIPTS={site.work}/scripts"))
    tools = site.work / "tools"  # so that a mongosh of this machine is not found
    tools.mkdir()
    for name in "bash", "mkdir", "mountpoint", "rm", "sed", "touch":
        (tools / name).symlink_to(str(shutil.which(name)))
    return ["env", f"PATH={site.terrane.parent}:{tools}", "bash", str(site.work / "entrypoint")]


def obeys_the_root_password_and_init_scripts(site: Site) -> None:
    network = Network(site, "db")
    network.enter()
    entry = entry_point(site)
    data, scripts = site.work / "data", site.work / "scripts"

    def connect(**options: Any) -> Any:
        return pymongo.MongoClient("db", **options)

    def stop(container: Any) -> None:
        container.terminate()
        assert container.wait() == 0

    def fails(cause: str, *words: str) -> None:
        done = subprocess.run([*network.on("db"), *entry, *words], capture_output=True, text=True, env=site.environment,
                              timeout=90, check=False)
        assert done.returncode != 0 and cause in done.stderr, done

    stop(network.start_program("db", entry))
    container = network.start_program("db", entry, **ROOT)
    assert (data / "endpoint").read_text() == "127.0.0.1:7420\n"
    assert code_of(connect().shop, "find", "orders") == 13
    admin = connect(**LOGIN).admin
    assert code_of(admin, "shutdown") == 115 and "sharding" in admin.command("getCmdLineOpts")["parsed"]
    stop(container)
    shutil.rmtree(data)

    scripts.mkdir()
    (scripts / "users.js").touch()
    fails("users.js needs mongosh")
    fails("use the command mongod", "serve", "--dir", str(data))
    assert not os.listdir(data / "db")
    (scripts / "users.js").unlink()
    (scripts / "fill.sh").write_text("no-such-program\ntrue\n")
    fails("no-such-program")
    fails("did not finish", "mongod")
    shutil.rmtree(data)

    (scripts / "fill.sh").write_text(f"{sys.executable} -c \"import pymongo; pymongo.MongoClient('127.0.0.1:27017')"
                                     ".$MONGO_INITDB_DATABASE.orders.insert_one({'by': '$MONGO_INITDB_ROOT_USERNAME'})\"\n")
    (site.work / "name").write_text("root\n")
    secrets = {"MONGO_INITDB_ROOT_USERNAME_FILE": f"{site.work}/name", "MONGO_INITDB_ROOT_PASSWORD_FILE": f"{site.work}/password"}
    for words in "", "mongod --quiet":
        container = network.start_program("db", [*entry, *words.split()], **secrets, MONGO_INITDB_DATABASE="shop")
        assert [order["by"] for order in connect(**LOGIN).shop.orders.find()] == ["root"]
        assert code_of(connect().shop, "find", "orders") == 13
        stop(container)

    network.start_program("db", [*entry, "--replSet", "rs"])
    admin = connect(directConnection=True).admin
    members = [{"_id": 0, "host": "db"}, {"_id": 1, "host": "app:27018"}]
    assert code_of(admin, "shutdown") == 13 and code_of(admin, "replSetInitiate", {"_id": "rs", "members": members}) == 93
    admin.command("replSetInitiate", {"_id": "rs", "members": members[:1]})
    assert connect(replicaSet="rs").shop.orders.count_documents({}) == 1
