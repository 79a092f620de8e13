"""A running cluster switches TLS on, node by node."""
import threading
from typing import Any

import pymongo

from nodes_of_test import Node, three_nodes
from site_of_test import Site, wait_until


class _Application:
    """Writes all the time. Any error fails the test."""

    def __init__(self, nodes: list[Node], name: str, **options: Any) -> None:
        hosts = [node.mongo_address.replace("127.0.0.1", "localhost") for node in nodes]
        self.client: Any = pymongo.MongoClient(hosts, heartbeatFrequencyMS=500, localThresholdMS=1000, **options)
        self.orders = self.client.shop[name]
        self.acknowledged = 0
        self.errors: list[Exception] = []
        self.stop = threading.Event()
        self.thread = threading.Thread(target=self._write, daemon=True)
        self.thread.start()

    def _write(self) -> None:
        try:
            while not self.stop.wait(0.01):
                self.orders.insert_one({"_id": self.acknowledged})
                self.acknowledged += 1
        except pymongo.errors.PyMongoError as error:
            self.errors.append(error)

    def await_progress(self) -> None:
        goal = self.acknowledged + 20
        wait_until(lambda: self.errors or self.acknowledged >= goal, "more writes")
        assert not self.errors, self.errors

    def finish(self) -> None:
        self.stop.set()
        self.thread.join()
        assert not self.errors and self.orders.count_documents({}) == self.acknowledged, self.errors
        threading.Thread(target=self.client.close, daemon=True).start()


def switches_on_node_by_node(site: Site) -> None:
    site.refused("--tls-mode needs", "serve", "--dir", "none", "--tls-mode", "allow")
    nodes = three_nodes(site)
    first_flags = [list(node.flags) for node in nodes]

    def restart_all(mode: str, application: _Application) -> None:
        for node, flags in zip(nodes, first_flags):
            node.process.terminate()
            node.process.wait()
            node.flags = [*flags, *site.tls("node-localhost"), "--tls-mode", mode]
            node.start()
            for other in nodes:  # each group can spare any node again
                node.run("node", "maintain", other.address, "--dry-run", "--wait", *site.tls("node-localhost"))
            application.await_progress()

    plain = _Application(nodes, "plain")
    restart_all("allow", plain)
    assert "TLS is not required yet" in nodes[0].run("status")
    restart_all("prefer", plain)
    plain.finish()
    encrypted = _Application(nodes, "encrypted", tls=True, tlsCAFile=str(site.work / "certs/ca.pem"),
                             tlsCertificateKeyFile=str(site.work / "certs/client-admin-with-key.pem"))
    restart_all("require", encrypted)
    encrypted.finish()
    site.refused("TLS", "status", "--proxy", nodes[0].address)
    assert "TLS is not" not in nodes[0].run("status", *site.tls("node-localhost"))
    print(f"{plain.acknowledged} writes without TLS and {encrypted.acknowledged} with it, through nine restarts")
