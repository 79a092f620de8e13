"""MongoDB from the PATH: a replica set, or a sharded cluster. Elections have their default times."""
from typing import Any

from database import Database, Layout
from mongodb_servers import ServerError, mongodb_build
from options import Options
from process import Process

LARGEST_CHUNK_SETTING_MB = 1024  # MongoDB moves a chunk of up to twice this size


class MongoDB(Database):
    name = "MongoDB"

    def __init__(self, options: Options, layout: Layout) -> None:
        super().__init__(options, layout)
        self._direct: dict[Process, Any] = {}
        self._sets: dict[str, list[Process]] = {}

    def _start(self) -> str:
        if self.layout.shards < 2:
            self.replicas += self._start_set("rs", self.layout.replicas)
            return f"mongodb://{self._initiate('rs')}/?replicaSet=rs"
        self._start_set("config", 1, "--configsvr")
        shards = [f"s{number + 1}" for number in range(self.layout.shards)]
        for name in shards:
            self.replicas += self._start_set(name, self.layout.replicas, "--shardsvr")
        router = self._run_program("mongos", "mongos", "--configdb", f"config/{self._initiate('config')}")
        hosts = {name: self._initiate(name) for name in shards}
        self._await_answer(router)
        for name in shards:
            self._direct[router].admin.command("addShard", f"{name}/{hosts[name]}", name=name)
        return f"mongodb://{router.address}/"

    def _prepare(self) -> None:
        build = mongodb_build(self.uri)
        if build.debug:
            raise ServerError(f"MongoDB {build.version} is a debug build, which is too slow to compare with")
        if self.layout.shards > 1:
            self.client.admin.command("balancerStop")
            self.client.config.settings.update_one({"_id": "chunksize"}, {"$set": {"value": LARGEST_CHUNK_SETTING_MB}}, upsert=True)

    def _run_program(self, name: str, program: str, *flags: object) -> Process:
        address = self._free_address()
        host, port = address.split(":")
        process = self._run(name, address, lambda directory: [
            program, "--bind_ip", host, "--port", port, "--nounixsocket", "--quiet", "--slowms", 100_000,
            *(["--dbpath", directory] if program == "mongod" else []), *flags])
        self._direct[process] = self.connect(address, directConnection=True, serverSelectionTimeoutMS=500)
        return process

    def _start_set(self, name: str, replicas: int, *flags: str) -> list[Process]:
        if self.layout.tickets:
            flags += tuple(f"--setParameter=storageEngineConcurrent{kind}Transactions={self.layout.tickets}" for kind in ("Read", "Write"))
        self._sets[name] = [self._run_program(f"{name}-{number}", "mongod", "--replSet", name, "--wiredTigerCacheSizeGB", 1,
                                              "--oplogSize", 2000, *flags) for number in range(replicas)]
        return self._sets[name]

    def _await_answer(self, process: Process) -> None:
        self.until(process.directory.name, lambda: self._direct[process].admin.command("ping"))

    def _initiate(self, name: str) -> str:
        """Returns the members' addresses, separated by commas."""
        members = self._sets[name]
        for member in members:
            self._await_answer(member)
        configuration = {"_id": name, "members": [{"_id": number, "host": member.address} for number, member in enumerate(members)]}
        self._direct[members[0]].admin.command("replSetInitiate", configuration)
        return ",".join(member.address for member in members)

    def settle(self) -> None:
        """Writes a checkpoint. A small cache holds only from here on, so that loading is fast."""
        for replica in self.replicas:
            admin = self._direct[replica].admin
            admin.command("fsync")
            admin.command("setParameter", 1, wiredTigerEngineRuntimeConfig=f"cache_size={self.layout.cache_mib}M")

    def flush(self) -> None:
        self.settle()

    def leader(self) -> Process:
        address = self.client.admin.command("hello")["me"]
        return next(replica for replica in self.replicas if replica.address == address)

    def backlog(self) -> str:
        times = [self._direct[replica].admin.command("replSetGetStatus")["optimes"]["lastAppliedWallTime"] for replica in self.replicas]
        return f"the replicas are {', '.join(f'{(max(times) - one).total_seconds():.1f}' for one in times)} s behind"

    def orders_on(self, shard: str) -> int:
        """Also those of a move that has not ended."""
        return int(self._direct[self._sets[shard][0]].shop.orders.estimated_document_count())
