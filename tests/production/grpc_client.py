"""Calls any method of Terrane by its name, as a Python application would."""
import base64
import hashlib
import hmac
import os
import subprocess
from typing import Any

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

from site_of_test import PASSWORD, SOURCE, Site


class GrpcClient:
    def __init__(self, site: Site, address: str, holder: str = "", secured: bool = True) -> None:
        """`holder` names the client's certificate, if it has one."""
        described = site.work / "protos.pb"
        if not described.exists():
            subprocess.run(["protoc", "-I", SOURCE / "proto", "--include_imports", f"--descriptor_set_out={described}",
                            *(SOURCE / "proto/terrane/v1").glob("*.proto")], check=True)
        pool = descriptor_pool.DescriptorPool()
        self.methods: dict[str, Any] = {}  # by "Service/Method"
        for file in descriptor_pb2.FileDescriptorSet.FromString(described.read_bytes()).file:
            pool.Add(file)
            self.methods |= {f"{service.name}/{method.name}": method for service in file.service for method in service.method}
        factory = message_factory.MessageFactory(pool)
        self._type = lambda name: factory.GetPrototype(pool.FindMessageTypeByName(name[1:]))
        names = ["ca.pem", f"{holder}.key", f"{holder}.pem"] if holder else ["ca.pem"]
        credentials = grpc.ssl_channel_credentials(*((site.work / "certs" / name).read_bytes() for name in names))
        options = [("grpc.enable_http_proxy", 0)]
        self._channel = grpc.secure_channel(address, credentials, options) if secured else grpc.insecure_channel(address, options)
        site.ends.callback(self._channel.close)
        self.metadata: list[tuple[str, str]] = []
        self.timeout: float | None = 60
        self.trailers: dict[str, str] = {}  # of the last call

    def call(self, name: str, request: dict[str, Any]) -> list[Any]:
        """Returns all answers. The request is in the JSON form of protobuf."""
        method = self.methods[name]
        message = json_format.ParseDict(request, self._type(method.input_type)())  # type: ignore[no-untyped-call]
        # Every kind of call looks like a stream of requests and answers on the wire.
        stream = self._channel.stream_stream(f"/terrane.v1.{name}", lambda one: one.SerializeToString(),
                                             self._type(method.output_type).FromString)  # type: ignore[no-untyped-call]
        running = stream(iter([message]), timeout=self.timeout, metadata=self.metadata)
        answers = list(running)
        self.trailers = dict(running.trailing_metadata())
        return answers

    def code(self, name: str, request: dict[str, Any]) -> str:
        try:
            self.call(name, request)
        except grpc.RpcError as error:
            return str(error.code().name)
        return "OK"

    def log_in(self, user: str) -> None:
        first = f"n={user},r={os.urandom(12).hex()}"
        [challenge] = self.call("Login/Start", {"message": f"n,,{first}"})
        fields = dict(field.split("=", 1) for field in challenge.message.split(","))
        key = hmac.digest(hashlib.pbkdf2_hmac("sha256", PASSWORD.encode(), base64.b64decode(fields["s"]), int(fields["i"])),
                          b"Client Key", "sha256")
        last = f"c=biws,r={fields['r']}"
        signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge.message},{last}".encode(), "sha256")
        proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature))).decode()
        [success] = self.call("Login/Finish", {"message": f"{last},p={proof}",
                                               "conversation": base64.b64encode(challenge.conversation).decode()})
        self.metadata = [("authorization", f"Bearer {success.token}")]
