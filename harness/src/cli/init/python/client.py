"""The client: it translates Hearsay's operations into requests to server.py."""

import json
import socket

import hearsay


def handle(request: hearsay.Request) -> object:
    """Sends one operation to the node that Hearsay chose. Any other exception leaves a write indeterminate."""
    if request.data != "register" or request.op not in ("read", "write"):
        raise hearsay.Unsupported(request)
    try:
        connection = socket.create_connection((request.address, 7000), timeout=1)
    except OSError as error:
        raise hearsay.NotSent(error) from error
    with connection, connection.makefile("rb") as replies:
        connection.sendall(json.dumps([request.op, request.key, request.value]).encode() + b"\n")
        reply = replies.readline()
    if not reply.endswith(b"\n"):
        raise ConnectionError("the reply is incomplete")
    try:
        return json.loads(reply)
    except ValueError as error:
        raise hearsay.Corrupt(reply) from error


hearsay.serve(handle)
