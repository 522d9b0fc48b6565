"""A key-value server of one node: it appends each write to a file, syncs it, and answers then. With `--no-sync` it forgets the sync."""

import json
import os
import socketserver
import sys
import threading

address, folder = sys.argv[1], sys.argv[2]
sync = "--no-sync" not in sys.argv
values, lock = {}, threading.Lock()
path = os.path.join(folder, "log")
whole = 0
if os.path.exists(path):
    with open(path, "rb") as lines:
        for line in lines:
            # A power cut may cut the last line short, or leave zeros where a sector did not reach the disk.
            if not line.endswith(b"\n") or b"\0" in line:
                break
            key, value = json.loads(line)
            values[key] = value
            whole += len(line)
    os.truncate(path, whole)  # From there on nothing was synced.
log = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)


class Client(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            op, key, value = json.loads(line)
            with lock:
                if op == "write":
                    os.write(log, (json.dumps([key, value]) + "\n").encode())
                    if sync:
                        os.fsync(log)
                    values[key] = value
                answer = values.get(key)
            self.wfile.write((json.dumps(answer) + "\n").encode())


socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer((address, 7000), Client).serve_forever()
