"""An HTTP store of registers, sets and counters on one node: http_store.py ADDRESS DATA BUG.

With the bug `forgets`, a start discards the last change. With `volatile`, it discards all changes.
"""

import json
import os
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

ADDRESS, DATA, BUG = sys.argv[1:]
LOG = Path(DATA) / "log"
rows: dict[str, Any] = {}
lock = threading.Lock()


def apply(path: str, value: Any) -> None:
    if path.startswith("/set/"):
        rows.setdefault(path, []).append({"id": value})
    else:
        rows[path] = rows.get(path, 0) + value if path.startswith("/counter/") else value


class Handler(BaseHTTPRequestHandler):
    def respond(self, status: int, body: object) -> None:
        content = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    def do_GET(self) -> None:
        with lock:
            self.respond(200 if self.path in rows else 404, {"value": rows.get(self.path)})

    def do_POST(self) -> None:
        value = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["value"]
        with lock, LOG.open("a") as log:
            print(json.dumps([self.path, value]), file=log, flush=True)
            os.fsync(log.fileno())
            apply(self.path, value)
        self.respond(200, {})


LOG.touch()
lines = LOG.read_text().splitlines(keepends=True)
lines = {"forgets": lines[:-1], "volatile": []}.get(BUG, lines)
os.truncate(LOG, len("".join(lines)))
for line in lines:
    apply(*json.loads(line))
ThreadingHTTPServer((ADDRESS, 8080), Handler).serve_forever()
