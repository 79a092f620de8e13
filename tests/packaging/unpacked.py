#!/usr/bin/python3
"""Makes the archive, and uses it unpacked. Its programs may load nothing of this system but glibc and libgcc_s.

usage: unpacked.py SOURCE BUILD
"""
import json
import os
import platform
import re
import subprocess
import sys
import tempfile
from pathlib import Path

SOURCE, BUILD = sys.argv[1:3]

with tempfile.TemporaryDirectory(prefix="terrane unpacked ") as directory:
    work = Path(directory)
    said = subprocess.check_output([f"{SOURCE}/packaging/archive.py", BUILD, "1.2.3", work], text=True)
    if platform.freedesktop_os_release().get("VERSION_CODENAME") == "bookworm":
        assert "it needs glibc 2.34 or newer" in said, said
    archive, = work.glob("terrane-1.2.3-linux-*.tar.gz")
    subprocess.run(["tar", "-xzf", archive, "-C", work], check=True)
    top = work / archive.name.removesuffix(".tar.gz")
    # libsasl2 also loads whichever optional plugins a system has, such as that for Kerberos.
    traced = dict(os.environ, SASL_PATH=str(work / "none"), LD_DEBUG="libs", LD_DEBUG_OUTPUT=str(work / "loaded"))

    def terrane(*arguments: str) -> str:
        return subprocess.check_output([top / "bin/terrane", *arguments, "--dir", work / "cluster"], env=traced, text=True)

    try:
        terrane("cluster", "start")
        terrane("collection", "create", "shop.orders")
        terrane("insert", "shop.orders", '{"_id": 1}')
        assert json.loads(terrane("find", "shop.orders", "{}")) == {"_id": 1}
    finally:
        terrane("cluster", "stop")
    # Only some commands open these.
    optional = ["libcurl.so.4", "libmariadb.so.3", "libmongoc-1.0.so.0", "libpcre2-8.so.0", "librdkafka.so.1"]
    subprocess.run([top / "bin/terrane", "--version"], env=dict(traced, LD_PRELOAD=":".join(optional)), check=True)
    subprocess.run([top / "bin/terrane-node", "--version"], env=traced, check=True)

    loaded = {Path(path) for log in work.glob("loaded.*") for path in re.findall(r"calling init: (.+)", log.read_text())}
    assert {path.name for path in loaded} > {*optional, "libjemalloc.so.2"}, loaded
    foreign = [path for path in loaded
               if top not in path.parents and not re.match(r"ld-|lib(c|m|dl|rt|pthread|resolv|gcc_s)\.so", path.name)]
    assert not foreign, f"these come from the system: {foreign}"
    assert (top / "licenses/libjemalloc2").is_file()
    assert "s2geometry" in (top / "NOTICE").read_text()
