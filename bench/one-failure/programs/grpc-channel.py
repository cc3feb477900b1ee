"""A channel of grpcio, with round robin and otherwise the defaults.

../libraries/program.ts has the line protocol, and ../libraries/grpc.ts the commands.
"""
import os
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlparse

import grpc

output = threading.Lock()


def say(*words: str) -> None:
    with output:
        print(" ".join(words).replace("\n", " "), flush=True)


def connect() -> grpc.Channel:
    target = "ipv4:" + ",".join(urlparse(url).netloc for url in os.environ["ENDPOINTS"].split(","))
    options = [("grpc.lb_policy_name", "round_robin"), ("grpc.enable_http_proxy", 0)]
    if not os.environ["CA_FILE"]:
        return grpc.insecure_channel(target, options)
    files = [Path(os.environ[name]).read_bytes() for name in ("CA_FILE", "KEY_FILE", "CERT_FILE")]
    options.append(("grpc.ssl_target_name_override", "localhost"))
    return grpc.secure_channel(target, grpc.ssl_channel_credentials(*files), options)


def run(number: str, command: str, path: str, token: str, body: str, duration_ms: str) -> None:
    request, seconds = bytes.fromhex(body), int(duration_ms) / 1000 or None
    metadata = [("token", token)] if token else []
    ended = threading.Event()

    def requests() -> Iterator[bytes]:
        yield request
        while not ended.wait(seconds):
            yield request

    try:
        if command == "call":
            responses = [channel.unary_unary(path)(request, timeout=seconds, metadata=metadata)]
        else:
            responses = channel.stream_stream(path)(requests(), metadata=metadata)
        for response in responses:
            say(number, "data", response.hex())
        say(number, "done")
    except grpc.RpcError as error:
        say(number, "error", f"{error.code().name}: {error.details()}")
    finally:
        ended.set()


channel = connect()
for line in sys.stdin:
    threading.Thread(target=run, args=line.rstrip("\n").split(" "), daemon=True).start()
