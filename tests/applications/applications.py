"""Runs unmodified applications on Terrane and on MongoDB. Each asserts the same results on both."""
import argparse
import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent / "support"), str(HERE.parent / "production")]
from mongodb_servers import ServerError, mongodb_servers, reserved_port  # noqa: E402
from site_of_test import Cluster, Site  # noqa: E402

LIMIT_SECONDS = 300


@dataclass(frozen=True)
class Application:
    script: str
    needs_shards: bool = False
    needs_replica_set: bool = False


APPLICATIONS = {
    "parse": Application("parse.mjs"),
    "celery": Application("celery_tasks.py"),
    "payload": Application("payload.mjs", needs_replica_set=True),
    "socket-io": Application("socket_io.mjs"),
    "better-auth": Application("better_auth.mjs", needs_shards=True),
}


def start_terrane(site: Site, application: Application) -> str:
    try:
        cluster = Cluster(site, "--proxies", "2", secured=False)
        if application.needs_replica_set:
            cluster.restart_with("proxy", "--mongo-replica-set=rs")
    except AssertionError as error:
        raise ServerError(error) from error
    hosts = ",".join(cluster.processes[name]["mongo_endpoint"] for name in ("p1", "p2"))
    return f"mongodb://{hosts}/" + ("?replicaSet=rs" if application.needs_replica_set else "")


def start_mongodb(site: Site, application: Application) -> str:
    servers = mongodb_servers(shards=2 if application.needs_shards else 0, replicas=1, directory=site.work, cache_gb=0.25)
    return str(site.ends.enter_context(servers).uri)


SERVERS = {"terrane": start_terrane, "mongodb": start_mongodb}


def run_script(site: Site, script: Path, uri: str) -> str:
    """Returns why it has failed, or nothing. Its child processes end with it."""
    # Node.js looks for packages beside the script.
    shutil.copy(script, site.work)
    (site.work / "node_modules").symlink_to(site.packages / "node_modules")
    log = site.work / "output"
    with reserved_port() as port, log.open("wb") as output:
        environment = site.environment | {"DATABASE_URI": urlsplit(uri)._replace(path="/application").geturl(), "FREE_PORT": str(port)}
        interpreter = "node" if script.suffix == ".mjs" else str(site.packages / "celery/bin/python")
        with subprocess.Popen([interpreter, script.name], cwd=site.work, env=environment,
                              stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True) as process:
            try:
                if process.wait(LIMIT_SECONDS) == 0:
                    return ""
                cause = f"ended with code {process.returncode}"
            except subprocess.TimeoutExpired:
                cause = f"did not end within {LIMIT_SECONDS} s"
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
    return "\n".join([f"{script.name} {cause}", *log.read_text(errors="replace").splitlines()[-200:]])


def passes(name: str, server: str, options: argparse.Namespace) -> bool:
    """Each application gets new servers. After a failure, the directory stays."""
    application, began = APPLICATIONS[name], time.monotonic()
    work = Path(tempfile.mkdtemp(prefix=f"terrane-applications-{name}-"))
    with contextlib.ExitStack() as ends:
        site = Site(options.terrane.resolve(), options.packages.resolve(), work, ends)
        try:
            failure = run_script(site, HERE / application.script, SERVERS[server](site, application))
        except ServerError as error:
            failure = str(error)
    if failure:
        print(f"FAILED {name} on {server}; see {work}", *failure.splitlines(), sep="\n    ", flush=True)
        return False
    print(f"ok     {name} on {server} ({time.monotonic() - began:.0f} s)", flush=True)
    shutil.rmtree(work)
    return True


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev compare --applications", description=__doc__)
    parser.add_argument("--only", nargs="+", choices=APPLICATIONS, default=list(APPLICATIONS), help="default: all applications")
    parser.add_argument("--on", nargs="+", choices=SERVERS, default=list(SERVERS), help="default: both servers")
    parser.add_argument("--terrane", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--packages", type=Path, required=True, help=argparse.SUPPRESS)  # what install.sh has filled
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    results = [passes(name, server, options) for name in options.only for server in options.on]
    print(f"{sum(results)} of {len(results)} runs have passed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
