"""Counts the documents of shop.orders over TLS; there are to be two.

tls_client.py PROTO_DIR STUBS_DIR PROXY CA CERTIFICATE KEY
"""
import os
import shutil
import subprocess
import sys

import grpc


def read(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read()


proto, stubs, proxy, ca, certificate, key = sys.argv[1:]
os.makedirs(stubs)
protos = [os.path.join(proto, "terrane/v1", name) for name in ("common.proto", "documents.proto")]
subprocess.run(["protoc", "-I", proto, f"--python_out={stubs}", f"--grpc_out={stubs}",
                f"--plugin=protoc-gen-grpc={shutil.which('grpc_python_plugin')}", *protos], check=True)
sys.path.insert(0, stubs)
from terrane.v1 import documents_pb2, documents_pb2_grpc  # noqa: E402

credentials = grpc.ssl_channel_credentials(read(ca), read(key), read(certificate))
with grpc.secure_channel(proxy, credentials) as channel:
    answer = documents_pb2_grpc.DocumentsStub(channel).Count(
        documents_pb2.CountRequest(collection="shop.orders"), timeout=30)
assert answer.count == 2, answer
