#!/usr/bin/env -S python3 -B
"""Registers, transactions, logs, sets and echoes, all kept by the first node; the others pass requests on to it. With `alone` each node
keeps what it is told to itself."""

import sys

import maelstrom as m

MISSING = {"type": "error", "code": 20, "text": "key does not exist"}
values, logs, committed, elements = {}, {}, {}, []


def txn(body):
    done = []
    for f, key, value in body["txn"]:
        if f == "append":
            values[key] = values.get(key, []) + [value]
        elif f == "w":
            values[key] = value
        done.append([f, key, values.get(key) if f == "r" else value])
    return {"txn": done}


def cas(body):
    if values.get(body["key"]) == body["from"]:
        return values.update({body["key"]: body["to"]})
    return {"type": "error", "code": 22, "text": "the current value does not match"} if body["key"] in values else MISSING


def send(body):
    log = logs.setdefault(body["key"], [])
    log.append([len(log), body["msg"]])
    return {"offset": len(log) - 1}


DO = {
    "echo": lambda body: {"echo": body["echo"]},
    "add": lambda body: elements.append(body["element"]),
    "read": lambda body: {"value": values.get(body["key"])} if "key" in body else {"value": elements},
    "write": lambda body: values.update({body["key"]: body["value"]}),
    "cas": cas,
    "txn": txn,
    "send": send,
    "poll": lambda body: {"msgs": {key: logs.get(key, [])[at:] for key, at in body["offsets"].items()}},
    "commit_offsets": lambda body: committed.update(body["offsets"]),
    "list_committed_offsets": lambda body: {"offsets": {key: committed[key] for key in body["keys"] if key in committed}},
}


def handle(body, reply, sender):
    first = min([m.node] + m.others, key=lambda name: int(name[1:]))
    if m.node == first or "alone" in sys.argv:
        reply({"type": body["type"] + "_ok", **(DO[body["type"]](body) or {})})
    else:
        m.ask(first, body, reply)


m.handlers.update({kind: handle for kind in DO})
m.run()
