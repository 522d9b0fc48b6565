"""A single-node key-value server. It is the system under test; replace it with your own.

Usage: python3 server.py ADDRESS DATA_DIRECTORY [COMPACT_AFTER]

A request is one line of JSON, ["write", key, value] or ["read", key, null]. The response is one
line of JSON with the value of the key.
"""

from __future__ import annotations

import json
import os
import socketserver
import sys
import threading
from pathlib import Path

PORT = 7000


def sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


class Store:
    """Keeps the values in memory, and appends every write to a log on disk."""

    def __init__(self, directory: Path, compact_after: int) -> None:
        self.directory = directory
        self.compact_after = compact_after
        self.appended = 0
        self.values: dict[str, int | str] = {}
        self.lock = threading.Lock()
        self.log = os.open(directory / "log", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
        self.recover(directory / "log")

    def recover(self, path: Path) -> None:
        """Replays the log up to the first record that a power cut damaged."""
        intact_bytes = 0
        with path.open("rb") as records:
            for record in records:
                if not record.endswith(b"\n") or b"\0" in record:
                    break
                key, value = json.loads(record)
                self.values[key] = value
                intact_bytes += len(record)
        os.truncate(path, intact_bytes)
        # Make the log and its directory entry durable before any client can read from it.
        sync(path)
        sync(self.directory)

    def write(self, key: str, value: int | str) -> None:
        with self.lock:
            os.write(self.log, (json.dumps([key, value]) + "\n").encode())
            os.fsync(self.log)  # Delete this line, and a power cut loses acknowledged writes.
            self.values[key] = value
            self.appended += 1
            if self.appended >= self.compact_after:
                self.compact()

    def compact(self) -> None:
        """Replaces the log with one record for each key."""
        path = self.directory / "new-log"
        path.write_text("".join(json.dumps(item) + "\n" for item in self.values.items()))
        sync(path)
        path.rename(self.directory / "log")
        sync(self.directory)
        os.close(self.log)
        self.log = os.open(self.directory / "log", os.O_WRONLY | os.O_APPEND)
        self.appended = 0

    def read(self, key: str) -> int | str | None:
        with self.lock:
            return self.values.get(key)


class Handler(socketserver.StreamRequestHandler):
    """Serves the requests of one connection."""

    def handle(self) -> None:
        for line in self.rfile:
            operation, key, value = json.loads(line)
            if operation == "write":
                try:
                    store.write(key, value)
                except OSError:
                    os._exit(1)  # After a failed sync, only a restart shows what the disk holds.
            else:
                value = store.read(key)
            self.wfile.write((json.dumps(value) + "\n").encode())


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 128


if __name__ == "__main__":
    store = Store(Path(sys.argv[2]), int(sys.argv[3]) if len(sys.argv) > 3 else 100_000)
    Server((sys.argv[1], PORT), Handler).serve_forever()
