"""The client of node.py. It forwards each request to its node over a new connection."""

import json
import socket
import sys

OPERATIONS = {"register": ["read", "read-local", "write"], "broadcast": ["read", "publish"], "membership": ["read"]}


def parse(reply: bytes) -> dict[str, object]:
    """Returns the response for a line from the server, which sends a line only on success."""
    if not reply.endswith(b"\n"):
        raise ConnectionError("the connection ended before the reply was complete")
    try:
        # `int` rejects NaN and decimal fractions, which no client writes.
        return {"ok": json.loads(reply, parse_float=int, parse_constant=int)}
    except ValueError:
        return {"corrupt": reply[:-1].decode(errors="backslashreplace")}


for line in sys.stdin:
    request = json.loads(line)
    if request["op"] not in OPERATIONS.get(request["data"], []):
        print(json.dumps({"fail": f"unsupported: this client does not support {request['op']} on a {request['data']}"}), flush=True)
        continue
    if isinstance(request["value"], str):
        # A node sends its entire state in one datagram.
        print(json.dumps({"fail": "unsupported: this client does not support value_bytes"}), flush=True)
        continue
    outcome = "fail"
    try:
        with socket.create_connection((request["address"], 7000), timeout=2) as connection:
            # From here on, the node may have received the request.
            outcome = "unknown"
            fields = [request[name] for name in ("data", "op", "key", "value")]
            connection.sendall(json.dumps(fields).encode() + b"\n")
            response = parse(connection.makefile("rb").readline())
    except OSError as error:
        response = {outcome: str(error)}
    print(json.dumps(response), flush=True)
