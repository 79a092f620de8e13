"""An S3-compatible store for one test: s3rver on loopback, behind a relay that checks signatures and can fail."""
import base64
import hashlib
import hmac
import http.client
import http.server
import re
import threading
import urllib.parse
from collections.abc import Callable
from typing import Any

from site_of_test import Site, wait_until

BUCKET = "backups"
KEY = "S3RVER"  # the id and the secret of s3rver's only account
START = """
const S3rver = require(process.argv[1]);
new S3rver({address: '127.0.0.1', port: 0, directory: 's3', silent: true, vhostBuckets: false, configureBuckets: [{name: process.argv[2]}]})
    .run().then(({port}) => console.log(`port ${port}.`));
setTimeout(() => process.exit(1), 300000);
"""


def is_signed(method: str, target: str, headers: Any, body: bytes) -> bool:
    """By Signature Version 4, which s3rver does not check."""
    parts = re.fullmatch(r"AWS4-HMAC-SHA256 Credential=[^/]+/(\S+), ?SignedHeaders=(\S+), ?Signature=(\w+)", headers["authorization"] or "")
    digest = hashlib.sha256(body).hexdigest()
    if not parts or headers["x-amz-content-sha256"] != digest:
        return False
    scope, names, signature = parts.groups()
    if not {"host", *(name.lower() for name in headers if name.lower().startswith("x-amz-"))} <= set(names.split(";")):
        return False
    path, _, query = target.partition("?")
    pairs = sorted(urllib.parse.parse_qsl(query, keep_blank_values=True))
    request = [method, urllib.parse.quote(urllib.parse.unquote(path)), urllib.parse.urlencode(pairs, quote_via=urllib.parse.quote),
               *(f"{name}:{headers[name]}" for name in names.split(";")), "", names, digest]
    text = "\n".join(["AWS4-HMAC-SHA256", headers["x-amz-date"], scope, hashlib.sha256("\n".join(request).encode()).hexdigest()])
    key = f"AWS4{KEY}".encode()
    for part in [*scope.split("/"), text]:
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex() == signature


class S3Store:
    """Puts its address and keys into the environment of the site."""

    def __init__(self, site: Site) -> None:
        modules = site.packages / "node_modules"
        self.directory = site.work / "s3" / BUCKET
        self.directory.parent.mkdir()
        # s3rver makes the tokens of cut lists with DES.
        site.spawn(["node", "--openssl-legacy-provider", "-e", START, str(modules / "s3rver"), BUCKET],
                   "s3rver.log")
        port = int(wait_until(lambda: re.search(r"port (\d+)\.", (site.work / "s3rver.log").read_text()), "s3rver listens")[1])
        self.is_busy: Callable[[str, str], bool] = lambda method, name: False  # true: the request gets 503
        self.written: list[str] = []  # the last parts of the names
        self.token = "token"  # all others have expired
        store = self

        class Relay(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def relay(self) -> None:
                body = self.rfile.read(int(self.headers["content-length"] or 0))
                name = self.path.rsplit("/", 1)[-1]
                if not is_signed(self.command, self.path, self.headers, body):
                    return self.answer(403, b"<Error><Code>SignatureDoesNotMatch</Code></Error>")
                if self.headers["x-amz-security-token"] != store.token:
                    return self.answer(400, b"<Error><Code>ExpiredToken</Code></Error>")
                # As Amazon does with Object Lock.
                if self.command == "PUT" and self.headers["content-md5"] != base64.b64encode(hashlib.md5(body).digest()).decode():
                    return self.answer(400, b"<Error><Code>InvalidRequest</Code></Error>")
                if store.is_busy(self.command, name):
                    return self.answer(503, b"<Error><Code>SlowDown</Code></Error>")
                connection = http.client.HTTPConnection("127.0.0.1", port)
                connection.request(self.command, self.path, body, dict(self.headers))
                response = connection.getresponse()
                content = response.read()
                connection.close()
                if self.command == "PUT":
                    store.written.append(name)
                return self.answer(response.status, content)

            def answer(self, code: int, content: bytes) -> None:
                self.send_response(code)
                self.send_header("content-length", str(len(content)))
                self.end_headers()
                self.wfile.write(content)

            def log_message(self, *_: Any) -> None:
                """A line for each request would hide the test's own."""

            do_GET = do_PUT = do_DELETE = relay

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Relay)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        site.ends.callback(server.shutdown)
        site.environment |= {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{server.server_port}", "AWS_ACCESS_KEY_ID": KEY,
                             "AWS_SECRET_ACCESS_KEY": KEY, "AWS_SESSION_TOKEN": "token"}
