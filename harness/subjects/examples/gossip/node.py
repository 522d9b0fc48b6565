"""A gossip node that spreads messages and registers over UDP and detects failures by heartbeats.

Usage: node.py ADDRESS REPAIR MEMBER...

With REPAIR `true`, each heartbeat carries the node's entire state. With `false`, the node sends each
update only once and never readmits a peer that it has suspected, so it does not survive a partition.
"""

import json
import socket
import socketserver
import sys
import threading
import time
from contextlib import suppress

PORT = 7000
HEARTBEAT_INTERVAL = 0.1
SUSPECT_AFTER = 0.6

address, repair = sys.argv[1], sys.argv[2] == "true"
peers = [member for member in sys.argv[3:] if member != address]
lock = threading.Lock()
messages: set[int] = set()
# Each register is a pair of a version and a value. The largest pair wins a conflict.
registers: dict[str, list[int]] = {}
last_heard: dict[str, float] = {}
udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
udp.bind((address, PORT))


def send(new_messages: list[int], new_registers: dict[str, list[int]]) -> None:
    for peer in peers:
        with suppress(OSError):
            udp.sendto(json.dumps([new_messages, new_registers]).encode(), (peer, PORT))


def merge(new_messages: list[int], new_registers: dict[str, list[int]]) -> None:
    messages.update(new_messages)
    for key, pair in new_registers.items():
        registers[key] = max(pair, registers.get(key, pair))


def is_alive(peer: str) -> bool:
    return peer in last_heard and time.monotonic() - last_heard[peer] < SUSPECT_AFTER


def receive() -> None:
    while True:
        packet, (peer, _) = udp.recvfrom(65535)
        with lock:
            merge(*json.loads(packet))
            if repair or peer not in last_heard or is_alive(peer):
                last_heard[peer] = time.monotonic()


def send_heartbeats() -> None:
    while True:
        with lock:
            send(list(messages) if repair else [], registers if repair else {})
        time.sleep(HEARTBEAT_INTERVAL)


def execute(data: str, op: str, key: str, value: int) -> object:
    if data == "membership":
        return [peer for peer in peers if is_alive(peer)]
    if op in ("read", "read-local"):
        return list(messages) if data == "broadcast" else registers.get(key, (0, None))[1]
    version = max(time.time_ns(), registers.get(key, [0])[0] + 1)
    new_messages, new_registers = ([value], {}) if op == "publish" else ([], {key: [version, value]})
    merge(new_messages, new_registers)
    send(new_messages, new_registers)
    return None


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        for line in self.rfile:
            with lock:
                result = execute(*json.loads(line))
            self.wfile.write(json.dumps(result).encode() + b"\n")


for task in (receive, send_heartbeats):
    threading.Thread(target=task, daemon=True).start()
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer((address, PORT), Handler).serve_forever()
