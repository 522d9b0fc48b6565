"""A last-write-wins store. A node pushes each write once over UDP, and repairs by sending all its data.

Options: boot=SECONDS (the time to start), repair=SECONDS (the interval; 0 repairs only when a node starts),
disk=memory (keeps the data only in memory), latency=SECONDS (the time for each request of a client),
reads=repair (pushes a key to the peers after each read).
"""

import contextlib
import json
import os
import socket
import sys
import time
import zlib
from typing import Any

Message = dict[str, Any]
Peer = tuple[str, int]

address, data, others = sys.argv[1:4]
options = {"boot": "0", "repair": "1", "disk": "yes", "latency": "0", "reads": "plain"}
options |= dict(option.split("=") for option in sys.argv[4:])
peers = [(peer, 7000) for peer in others.split(",")]
store: Message = {}
log: int | None = None


def merge(entries: Message) -> None:
    newer = {key: entry for key, entry in entries.items() if key not in store or entry[0] > store[key][0]}
    store.update(newer)
    if newer and log:
        os.write(log, b"\n" + json.dumps(newer).encode() + b"\n")
        os.fsync(log)


def send(message: Message, targets: list[Peer]) -> None:
    packet = json.dumps(message).encode()
    packet = zlib.compress(packet) if "op" in message else packet
    for target in targets:
        with contextlib.suppress(OSError):
            udp.sendto(packet, target)


def send_all(targets: list[Peer]) -> None:
    send({"op": "merge", "entries": store}, targets)


def serve(request: Message, sender: Peer) -> None:
    if request["op"] not in ("hello", "merge"):
        time.sleep(float(options["latency"]))
    if request["op"] == "hello":
        send_all([sender])
    elif request["op"] == "merge":
        merge(request["entries"])
    elif request["op"] in ("write", "delete", "add"):
        key = f"{request['key']}/{time.time_ns()}" if request["op"] == "add" else request["key"]
        entries = {key: [time.time_ns(), None if request["op"] == "delete" else request["value"]]}
        merge(entries)
        send({"op": "merge", "entries": entries}, peers)
        send({"ok": None}, [sender])
    elif request["data"] in ("set", "counter"):
        entries = {key: entry for key, entry in store.items() if key.startswith(request["key"] + "/")}
        values = [value for _, value in entries.values()]
        send({"ok": values if request["data"] == "set" else sum(values)}, [sender])
        if options["reads"] == "repair":
            send({"op": "merge", "entries": entries}, peers)
    elif request["data"] == "register":
        send({"ok": store.get(request["key"], [0, None])[1]}, [sender])
    else:
        send({"fail": "unsupported"}, [sender])


time.sleep(float(options["boot"]))
if options["disk"] == "yes":
    descriptor = os.open(data + "/log", os.O_CREAT | os.O_APPEND | os.O_WRONLY)
    with open(data + "/log", "rb") as lines:
        for line in lines:
            with contextlib.suppress(ValueError):
                merge(json.loads(line))
    log = descriptor
    os.fsync(log)

udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind((address, 7000))
udp.settimeout(0.1)
send({"op": "hello"}, peers)
send_all(peers)
repaired = time.monotonic()
while True:
    if 0 < float(options["repair"]) < time.monotonic() - repaired:
        repaired = time.monotonic()
        send_all(peers)
    try:
        packet, sender = udp.recvfrom(65536)
    except OSError:
        continue
    serve(json.loads(packet if packet.startswith(b"{") else zlib.decompress(packet)), sender)
