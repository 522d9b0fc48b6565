"""All clients in one process, for `shared: true`: requests are answered side by side, each with its id."""

import json
import socket
import sys
import threading
from typing import Any

output = threading.Lock()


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
    if request["data"] != "register" or request["op"] not in ("read", "write"):
        return {"fail": f"unsupported: this client does not support {request['op']} on a {request['data']}"}
    sent = False
    try:
        with socket.create_connection((request["address"], 7000), timeout=1) as connection:
            sent = True
            connection.sendall((json.dumps([request["op"], request["key"], request["value"]]) + "\n").encode())
            return parse(connection.makefile("rb").readline())
    except OSError as error:
        return {"unknown" if sent else "fail": str(error) or "no answer"}


def serve(request: dict[str, Any]) -> None:
    answer = execute(request)
    with output:
        print(json.dumps({"id": request["id"], **answer}), flush=True)


for line in sys.stdin:
    threading.Thread(target=serve, args=[json.loads(line)], daemon=True).start()
