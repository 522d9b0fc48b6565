"""The client: it translates Hearsay's operations into requests to server.py.

Hearsay writes one operation per line to standard input, for example:

    {"data": "register", "op": "write", "key": "k1", "value": 5, "address": "10.66.0.1", ...}

The client prints one result per line:

    {"ok": VALUE}        The operation succeeded. VALUE is the result of a read.
    {"fail": REASON}     The operation did not take effect and never will.
    {"unknown": REASON}  The operation may or may not take effect.
    {"corrupt": TEXT}    The server reported success, but its value TEXT cannot be parsed.

If in doubt, return "unknown". A wrong "fail" makes Hearsay report a violation that did not happen.
See docs/reference/client-protocol.md for all operations.
"""

from __future__ import annotations

import json
import socket
import sys
from typing import Any

PORT = 7000
TIMEOUT_SECONDS = 1.0


def parse(reply: bytes) -> dict[str, object]:
    """Returns the response for a line from the server, which sends a line only on success."""
    if not reply.endswith(b"\n"):
        raise ConnectionError("the connection ended before the reply was complete")
    try:
        # `int` rejects NaN and decimal fractions, which no client writes.
        return {"ok": json.loads(reply, parse_float=int, parse_constant=int)}
    except ValueError:
        return {"corrupt": reply[:-1].decode(errors="backslashreplace")}


def execute(request: dict[str, Any]) -> dict[str, Any]:
    """Sends one operation to the node that Hearsay chose, and returns the result."""
    if request["data"] != "register" or request["op"] not in ("read", "write"):
        return {"fail": f"unsupported: this client does not support {request['op']} on a {request['data']}"}
    try:
        connection = socket.create_connection((request["address"], PORT), TIMEOUT_SECONDS)
    except OSError as error:
        # Nothing was sent, so the operation cannot take effect.
        return {"fail": str(error)}
    try:
        with connection, connection.makefile("rb") as responses:
            message = [request["op"], request["key"], request["value"]]
            connection.sendall((json.dumps(message) + "\n").encode())
            return parse(responses.readline())
    except OSError as error:
        # The server may have executed the request before the connection broke.
        return {"unknown": f"no response: {error}"}


if __name__ == "__main__":
    for line in sys.stdin:
        print(json.dumps(execute(json.loads(line))), flush=True)
