"""Checks that the shipped client programs distinguish corrupt replies from errors and cut connections.

Usage: corrupt_replies.py REPOSITORY

The clients run in this process, and their connections lead to a socket pair.
"""

import contextlib
import functools
import importlib
import io
import json
import runpy
import socket
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import patch

TOP = Path(sys.argv[1])
sys.path.insert(0, str(TOP / "workloads/libraries/python"))
READ = {"id": 1, "data": "register", "op": "read", "key": "k", "value": None, "level": "r1", "node": "n1", "address": "n1"}


@contextlib.contextmanager
def server(reply: bytes) -> Iterator[None]:
    """Makes the next connection receive `reply` and then end."""
    ours, theirs = socket.socketpair()
    with ours, theirs, patch("socket.create_connection", return_value=theirs), patch("socket.socket.setsockopt"):
        ours.sendall(reply)
        ours.shutdown(socket.SHUT_WR)
        yield


def http(body: bytes, status: int = 200) -> bytes:
    return b"HTTP/1.1 %d X\r\ncontent-length: %d\r\n\r\n%b" % (status, len(body), body)


def check_http_client(handler: Any, data: str, valid: bytes, damaged: bytes) -> None:
    protocol, errors = importlib.import_module("hearsay"), importlib.import_module("http_request").ERRORS
    cases = [(http(valid), "ok"), (http(b"1#", 503), "fail")]
    cases += [(http(body), "corrupt") for body in (damaged, b"", b"1#", b"null", b"{}", b"NaN", b"\xff", b"<html/>")]
    cases += [(http(valid)[:length], "fail") for length in range(len(http(valid)))]

    for reply, outcome in cases:
        with server(reply):
            response = protocol.respond(handler, protocol.Request.parse(json.dumps(READ | {"data": data})), errors)
        assert outcome in json.loads(response), (handler, reply, response)


def check_line_client(path: str) -> None:
    cases = [(b"12\n", "ok"), (b"12", "unknown"), (b"", "unknown")]
    for reply, outcome in cases + [(line + b"\n", "corrupt") for line in (b"", b"12#x", b"NaN", b"\xff")]:
        output, requests = io.StringIO(), io.StringIO(json.dumps(READ))
        without_threads = patch("threading.Thread.start", lambda thread: thread.run())
        with server(reply), patch("sys.stdin", requests), without_threads, contextlib.redirect_stdout(output):
            runpy.run_path(str(TOP / path), run_name="__main__")
        assert outcome in json.loads(output.getvalue()), (path, reply, output.getvalue())


def main() -> None:
    sys.path.insert(0, str(TOP / "workloads/subjects/scripts"))
    garage, couchdb = (importlib.import_module(name).handle for name in ("garage", "couchdb"))
    documents, array = (functools.partial(couchdb, storage) for storage in ("documents", "array"))
    swift = functools.partial(importlib.import_module("swift_client").handle, ["n1"])
    listing = b"<ListBucketResult><Contents><Key>set/k/%b</Key></Contents></ListBucketResult>"

    check_http_client(garage, "register", b"123", b"123 ")
    check_http_client(garage, "set", listing % b"1", listing % b"1#")
    check_http_client(documents, "register", b'{"value": 1}', b'{"value": null}')
    check_http_client(documents, "set", b'{"rows": [{"doc": {"value": 1}}]}', b'{"rows": [{"doc": {"valve": 1}}]}')
    check_http_client(array, "set", b'{"value": [1]}', b'{"value": ""}')
    check_http_client(swift, "register", b"123", b"123 ")

    check_line_client("harness/src/cli/init/client.py")
    for name in ("client.py", "shared.py", "gossip/client.py"):
        check_line_client(f"harness/subjects/examples/{name}")


if __name__ == "__main__":
    main()
