#!/usr/bin/env -S python3 -B
"""A Maelstrom node for the tests in maelstrom.rs. The first argument selects a special behavior.

The first node stores all data. The other nodes forward requests to it without changing their source.
"""

import json
import sys
import time
from typing import Any

Json = dict[str, Any]

MODE = sys.argv[1]
logs: dict[int, list[int]] = {}
registers: dict[int, int] = {}
additions: list[tuple[float, int]] = []
node_id, primary = "", ""


def error(code: int) -> Json:
    return {"type": "error", "code": code, "text": MODE}


def poll(offsets: dict[str, int]) -> Json:
    """Returns at most one message per key, so that the final polls need many requests."""
    stored = {"stores-three": 3, "stores-none": 0}.get(MODE)
    messages = {}
    for key, offset in offsets.items():
        assert offset >= 0
        messages[key] = list(enumerate(logs.get(int(key), [])[:stored]))[offset : offset + 1]
    return {"msgs": messages}


def execute(body: Json) -> Json:
    kind, key = body["type"], body.get("key", 0)
    if kind == "send":
        log = logs.setdefault(int(key), [])
        log.append(body["msg"])
        return {"offset": len(log) - 1}
    if kind == "poll":
        return poll(body["offsets"])
    if kind == "list_committed_offsets":
        return {"offsets": dict.fromkeys(body["keys"], -1)}
    if kind == "echo":
        return {"echo": body["echo"]}
    if kind == "add":
        additions.append((time.monotonic() + (1 if MODE == "delayed" else 0), body["delta"]))
    if kind == "read" and "key" not in body:
        return {"value": sum(delta for due, delta in additions if due <= time.monotonic())}
    if kind == "read":
        return {"value": registers[key]} if key in registers else error(20)
    if kind == "write":
        registers[key] = body["value"]
    if kind == "cas":
        if MODE == "no-cas":
            return error(11)
        if (MODE == "refuses-cas" and body["msg_id"] % 3) or registers.get(key) != body["from"]:
            return error(22)
        registers[key] = body["to"]
    return {}


for line in sys.stdin:
    message = json.loads(line)
    request = message["body"]
    if request["type"] == "init":
        node_id = request["node_id"]
        primary = request["node_ids"][0]
        if MODE == "needs-n0" and primary != "n0":
            print(json.dumps({"src": node_id, "dest": "n0", "body": {"type": "hello"}}), flush=True)
    elif node_id != primary:
        print(json.dumps({**message, "dest": primary}), flush=True)
        continue
    reply = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"], **execute(request)}
    if request["msg_id"] == 5:
        reply.update({"wrong-type": {"type": "wrong_ok"}, "one-error": error(11)}.get(MODE, {}))
    print(json.dumps({"src": node_id, "dest": message["src"], "body": reply}), flush=True)
