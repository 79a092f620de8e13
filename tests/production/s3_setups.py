"""S3 as its users set it up: files of AWS's tools, roles, policies of buckets, and stores that answer late or oddly."""
import base64
import http.client
import http.server
import itertools
import json
import re
import threading
import urllib.parse
from collections.abc import Callable
from typing import Any

from nodes_of_test import Node, driver
from outside_servers import start_minio
from s3_store import BUCKET, KEY, S3Store, is_signed
from site_of_test import Site, wait_until

Answer = tuple[int, str]
Handler = Callable[[Any, bytes], Answer | None]


def error(status: int, code: str) -> Answer:
    return status, f"<Error><Code>{code}</Code></Error>"


def serve(site: Site, handle: Handler, behind: str = "") -> int:
    """Returns a port on loopback. A request for which `handle` has no answer goes unchanged to the address `behind`."""
    class Server(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True

        def take(self) -> None:
            body = self.rfile.read(int(self.headers["content-length"] or 0))
            if own := handle(self, body):
                status, content, tag = own[0], own[1].encode(), None
            else:
                connection = http.client.HTTPConnection(behind)
                connection.request(self.command, self.path, body, dict(self.headers))
                response = connection.getresponse()
                status, content, tag = response.status, response.read(), response.headers["etag"]
                connection.close()
            self.send_response(status)
            self.send_header("content-length", str(len(content)))
            if tag:
                self.send_header("etag", tag)
            self.end_headers()
            self.wfile.write(content)

        def log_message(self, *_: Any) -> None:
            """A line for each request would hide the test's own."""

        do_GET = do_PUT = do_POST = do_DELETE = take

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Server)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    site.ends.callback(server.shutdown)
    return server.server_port


class WatchedMinio:
    """MinIO behind a relay, and a node with a document. `handle` may answer in the place of MinIO."""

    def __init__(self, site: Site) -> None:
        start_minio(site, MINIO_DOMAIN="localhost", MINIO_KMS_SECRET_KEY="backups:" + base64.b64encode(bytes(range(32))).decode())
        self.handle: Handler = lambda request, body: None
        self.port = serve(site, lambda request, body: self.handle(request, body),
                          site.environment["AWS_ENDPOINT_URL"].removeprefix("http://"))
        site.environment["AWS_ENDPOINT_URL"] = f"http://localhost:{self.port}"
        self.node = Node(site, "n").start()
        self.orders = driver(site, self.node).shop.orders
        self.orders.insert_one({})

    def check_restore(self, place: str, *options: str) -> None:
        self.node.run("restore", place, "--only", "shop.orders", "--as", "shop.restored", "--replace", *options)
        assert list(self.orders.database.restored.find()) == list(self.orders.find())


def follows_the_policies_of_a_bucket(site: Site) -> None:
    store = WatchedMinio(site)
    create = ("backup", "create", "--proxy", store.node.address)

    store.handle = lambda request, body: None if request.headers["host"].startswith("bucket.") else error(403, "SecondLevelDomainForbidden")
    site.refused("add --s3-addressing virtual", *create, "s3://bucket/host")
    assert store.node.ask("backup", "create", "s3://bucket/host/12:00+01:00", "--s3-addressing", "virtual")["relayed_bytes"] == 0
    store.check_restore("s3://bucket/host/12:00+01:00", "--s3-addressing", "virtual")

    def demands_key(request: Any, body: bytes) -> Answer | None:
        has_key = request.headers["x-amz-server-side-encryption-aws-kms-key-id"] == "backups"
        return error(403, "AccessDenied") if request.command == "PUT" and not has_key else None

    store.handle = demands_key
    site.refused("s3:PutObject. If the bucket's policy demands encryption", *create, "s3://bucket/kms")
    for options in (), ("--new-base",):
        assert store.node.ask("backup", "create", "s3://bucket/kms", "--s3-kms-key", "backups", *options)["relayed_bytes"] == 0
    assert "removed base 1" in site.run("backup", "prune", "s3://bucket/kms", "--keep", "0", "--s3-kms-key", "backups")
    store.check_restore("s3://bucket/kms")

    store.handle = lambda request, body: error(403, "AccessDenied") if request.command == "DELETE" else None
    store.node.run("backup", "create", "s3://bucket/kept")
    done = site.attempt(*create, "s3://bucket/kept", "--new-base", "--keep", "0")
    assert done.returncode == 0 and "files of old bases stay" in done.stderr and "s3:DeleteObject" in done.stderr, done
    assert "removed base" not in done.stdout and (site.work / "minio/bucket/kept/base-1").exists()
    store.handle = lambda request, body: None
    store.node.run("backup", "create", "s3://bucket/kept", "--keep", "1h")
    assert not (site.work / "minio/bucket/kept/base-1").exists()
    store.check_restore("s3://bucket/kept")

    store.handle = lambda request, body: error(403, "InvalidObjectState") if "/base-" in request.path else None
    site.refused("cold storage", "backup", "verify", "s3://bucket/kept")


def late_write_changes_nothing(site: Site) -> None:
    """The store takes a request of the first command only when the second one has written the same file."""
    store = WatchedMinio(site)
    for name in "/changes-", "/manifest.json":
        place = f"s3://bucket/late{name.rstrip('-')}"
        store.node.run("backup", "create", place)
        has_arrived, may_pass, writes = threading.Event(), threading.Event(), itertools.count()

        def holds_one(request: Any, body: bytes) -> None:
            # A command's first write to the manifest takes the archive over.
            if request.command == "PUT" and request.path.rpartition("/")[2].startswith(name[1:]) and next(writes) == ("json" in name):
                has_arrived.set()
                may_pass.wait()

        store.handle = holds_one
        site.ends.callback(may_pass.set)
        store.orders.insert_one({})
        first = site.spawn([str(site.terrane), "backup", "create", place, "--proxy", store.node.address], "first.log")
        wait_until(has_arrived.is_set, "the first command writes")
        store.orders.insert_one({})
        store.node.run("backup", "create", place)
        may_pass.set()
        first.wait()
        store.check_restore(place)
        assert first.returncode == 1 and "another backup has begun" in (site.work / "first.log").read_text()


def copes_with_odd_answers(site: Site) -> None:
    store = WatchedMinio(site)
    for status, code in (501, "NotImplemented"), (412, "PreconditionFailed"):
        store.handle = lambda request, body: error(status, code) if {"if-match", "if-none-match"} & set(request.headers) else None
        for _ in range(2):
            store.orders.insert_one({})
            store.node.run("backup", "create", f"s3://bucket/{status}")
        store.check_restore(f"s3://bucket/{status}")

    def has_empty_pages(request: Any, body: bytes) -> Answer | None:
        """Each key has a page of its own, after an empty one."""
        query = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(request.path).query))
        if "list-type" not in query:
            return None
        bucket = site.work / "minio/bucket"
        keys = sorted(key for file in bucket.rglob("xl.meta") if (key := str(file.parent.relative_to(bucket))).startswith(query["prefix"]))
        page = int(query.get("continuation-token", "0&").removesuffix("&"))
        rows = "".join(f"<Contents><Key>{key}</Key><Size>1000000</Size></Contents>" for key in keys[page // 2:][:page % 2])
        more = f"<IsTruncated>true</IsTruncated><NextContinuationToken>{page + 1}&amp;</NextContinuationToken>"
        return 200, f"<ListBucketResult>{more if page < 2 * len(keys) else ''}{rows}</ListBucketResult>"

    store.handle = has_empty_pages
    done = site.attempt("backup", "create", "s3://bucket/501", "--new-base", "--keep", "0", "--proxy", store.node.address)
    assert done.returncode == 0 and not done.stderr and not (site.work / "minio/bucket/501/base-1").exists(), done
    site.refused("is not an empty directory", "backup", "create", "s3://bucket/501/base-2", "--proxy", store.node.address)


def reads_the_files_of_aws(site: Site) -> None:
    store = WatchedMinio(site)
    store.node.run("backup", "create", "s3://bucket/shop")
    site.environment = {name: value for name, value in site.environment.items() if not name.startswith("AWS_")}
    (site.work / ".aws").mkdir()
    config, credentials = site.work / ".aws/config", site.work / ".aws/credentials"
    config.write_text(f"""
[default]
endpoint_url = http://localhost:{store.port}
[profile role]
role_arn = arn:aws:iam::123456789012:role/backups
source_profile = default
endpoint_url = http://localhost:{store.port}
s3 =
    addressing_style = virtual
[profile process]
services = local
credential_process = echo '{{"Version": 1, "AccessKeyId": "tester", "SecretAccessKey": "test secret"}}'
[services local]
s3 =
    endpoint_url = http://localhost:{store.port}
""")
    site.refused("the profile default has no keys", "backup", "list", "s3://bucket/shop")
    keys = "# by hand\r\n[default]\r\nAWS_ACCESS_KEY_ID=tester\r\naws_secret_access_key = test secret \r\n"
    credentials.write_bytes(keys.encode("utf-16"))
    site.refused("credentials: it is not UTF-8", "backup", "list", "s3://bucket/shop")
    credentials.write_bytes(keys.encode("utf-8-sig"))
    for profile in "", "process", "role":
        requests = []
        store.handle = lambda request, body: requests.append(request.headers)
        site.environment["AWS_PROFILE"] = profile
        assert store.node.ask("backup", "create", "s3://bucket/shop")["relayed_bytes"] == 0
        last = requests[-1]
        assert ("x-amz-security-token" in last, last["host"].startswith("bucket.")) == (profile == "role",) * 2, last
    site.environment["AWS_PROFILE"] = "typo"
    site.refused("there is no profile typo", "backup", "list", "s3://bucket/shop")


def takes_the_keys_of_roles(site: Site) -> None:
    """Every address of a role is that of an agent on loopback."""
    store, place = S3Store(site), f"s3://{BUCKET}/shop"
    node = Node(site, "n").start()
    orders = driver(site, node).shop.orders
    orders.insert_one({})
    node.run("backup", "create", place)
    asked: list[str] = []

    def agent(request: Any, body: bytes) -> Answer:
        asked.append(request.path)
        keys = {"AccessKeyId": KEY, "SecretAccessKey": KEY, "Expiration": "2100-01-01T00:00:00Z"}
        form = dict(urllib.parse.parse_qsl(body.decode()))
        is_signed_role = form.get("Action") == "AssumeRole" and is_signed("POST", request.path, request.headers, body)
        if form.get("RoleArn") == "arn:backups" and (form.get("WebIdentityToken") == "of+the/pod" or is_signed_role):
            return 200, "".join(f"<{name}>{value}</{name}>" for name, value in (keys | {"SessionToken": store.token}).items())
        if (request.command, request.path) == ("PUT", "/latest/api/token"):
            return 200, "of the instance"
        is_instance = request.headers["x-aws-ec2-metadata-token"] == "of the instance"
        if is_instance and request.path == "/latest/meta-data/iam/security-credentials/":
            return 200, "backups"
        if (is_instance and request.path.endswith("/backups")) or request.headers["authorization"] == "of+the/pod":
            return 200, json.dumps(keys | {"Token": store.token})
        return error(403, "AccessDenied")

    address = f"http://127.0.0.1:{serve(site, agent)}"
    (site.work / "token").write_text("of+the/pod\n")
    (site.work / "config").write_text("[default]\nrole_arn = arn:backups\ncredential_source = Ec2InstanceMetadata\n")
    without_keys = {name: value for name, value in site.environment.items() if not re.match("AWS_(ACCESS|SECRET|SESSION)", name)}
    without_keys |= {"AWS_ENDPOINT_URL_STS": address, "AWS_EC2_METADATA_SERVICE_ENDPOINT": address}
    for config, cause in ("", "S3 needs keys"), ("config", "needs --s3-instance-role"):
        site.environment = without_keys | {"AWS_CONFIG_FILE": config}
        site.refused(cause, "backup", "list", place)
    site.environment = without_keys | {"AWS_EC2_METADATA_DISABLED": "true"}
    site.refused("AWS_EC2_METADATA_DISABLED", "backup", "list", place, "--s3-instance-role")
    assert not asked

    roles: list[tuple[dict[str, str], list[str]]] = [
        ({"AWS_ROLE_ARN": "arn:backups", "AWS_WEB_IDENTITY_TOKEN_FILE": "token"}, []),
        ({"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{address}/keys", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": "token"}, []),
        ({}, ["--s3-instance-role"]),
        ({"AWS_CONFIG_FILE": "config"}, ["--s3-instance-role"])]
    for variables, options in roles:
        site.environment = without_keys | variables
        follower = site.spawn([str(site.terrane), "backup", "create", place, "--follow", "100ms", "--proxy", node.address, *options],
                              "follow.log")
        for _ in range(2):
            store.token += "+"  # the keys have expired
            store.written.clear()
            orders.insert_one({})
            wait_until(lambda: any(name.startswith("changes-") for name in store.written) or follower.poll(), "the change is stored")
            assert follower.poll() is None, (site.work / "follow.log").read_text()
        follower.kill()
        follower.wait()
    site.environment = without_keys | {"AWS_ROLE_ARN": "arn:other", "AWS_WEB_IDENTITY_TOKEN_FILE": "token"}
    site.refused("403 AccessDenied", "backup", "list", place)
