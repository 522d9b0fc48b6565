"""A last-write-wins store on two nodes, and its client. Its flaws affect only preloaded keys."""

import json
import socket
import socketserver
import sys
import threading
import time
from pathlib import Path
from typing import Any

# With these flaws, the store acknowledges and drops the preloaded keys from the given one.
FIRST_DROPPED = {"forgets": "hearsay-0000000", "fills-up": "hearsay-0000001"}

entries: dict[str, list[Any]] = {}
lock = threading.Lock()
cached: set[str] = set()


def call(host: str, request: dict[str, Any]) -> Any:
    with socket.create_connection((host, 7000), timeout=5) as connection:
        connection.sendall(json.dumps(request).encode() + b"\n")
        return json.loads(connection.makefile().readline())


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        request = json.loads(self.rfile.readline() or '{"op": "all"}')
        reply: dict[str, Any] = {"ok": None}
        with lock:
            if request["op"] == "all":
                reply = dict(entries)
            elif flaw in FIRST_DROPPED and FIRST_DROPPED[flaw] <= request["key"] < "hearsay-1":
                pass
            elif flaw == "cold" and request["op"] == "read" and request["key"] == "hearsay-0000123" and not cached:
                cached.add(request["key"])
            elif flaw == "refuses" and is_refill and len(entries) < 200:
                reply = {"fail": "refilling"}
            elif request["op"] in ("write", "delete"):
                if not (flaw == "ignores-changes" and request["key"].startswith("hearsay-0") and request["key"] in entries):
                    entries[request["key"]] = [time.time_ns(), request.get("value")]
            else:
                reply = {"ok": entries.get(request["key"], [0, None])[1]}
        self.wfile.write(json.dumps(reply).encode() + b"\n")


def merge(theirs: dict[str, list[Any]]) -> None:
    budget = 10 if flaw in ("slow", "refuses") and is_refill else len(theirs)
    for key, entry in theirs.items():
        if key in entries and entries[key][0] >= entry[0]:
            continue
        if key.startswith("hearsay-0"):
            budget -= 1
            if budget < 0 or (flaw == "skips-updates" and key in entries):
                continue
            if is_refill and key == "hearsay-0000123" and flaw in ("loses-one", "truncates"):
                entry[1] = entry[1][:-1] if flaw == "truncates" else None
        entries[key] = entry


def serve(node: str, data: Path, files: Path) -> None:
    (files / "started").touch()
    (data / "identity").write_text(node)
    socketserver.ThreadingTCPServer.allow_reuse_address = True
    socketserver.ThreadingTCPServer.request_queue_size = 64
    threading.Thread(target=socketserver.ThreadingTCPServer(("", 7000), Handler).serve_forever, daemon=True).start()
    while True:
        time.sleep(0.2)
        try:
            theirs = call("n1" if node == "n2" else "n2", {"op": "all"})
        except (OSError, ValueError):
            continue
        with lock:
            merge(theirs)


if len(sys.argv) > 1:
    flaw = sys.argv[1]
    is_refill = Path(sys.argv[4], "started").exists()
    serve(sys.argv[2], Path(sys.argv[3]), Path(sys.argv[4]))
for line in sys.stdin:
    message = json.loads(line)
    try:
        print(json.dumps(call(message["address"], message)), flush=True)
    except (OSError, ValueError) as error:
        print(json.dumps({"unknown": str(error)}), flush=True)
