"""A client program that is also a store of lists and slow queues. Its argument selects a limitation."""

import collections
import json
import sys
import time
from typing import Any

MODE = sys.argv[1]
lists: dict[str, list[int]] = collections.defaultdict(list)


def transaction(steps: list[list[Any]]) -> dict[str, object]:
    appends = [step for step in steps if step[0] == "append"]
    is_general = len(appends) > 1 or len(steps) > min(3, len({key for _, key, _ in steps}))
    if is_general and MODE == "refuses":
        return {"fail": "unsupported"}
    if len(appends) > 1 and MODE == "fails":
        return {"fail": "internal error"}

    for step in steps:
        if step[0] == "r":
            step[2] = list(lists[step[1]])
        elif MODE != "drops" or step == appends[0]:
            lists[step[1]].append(step[2])
    return {"ok": steps}


def execute(op: str, key: str, value: Any) -> dict[str, object]:
    if op == "txn":
        return transaction(value)
    if op == "enqueue":
        lists[key].append(value)
        return {"ok": None}

    drained = lists.pop(key, [])
    time.sleep(0.1 * len(drained))
    return {"ok": drained}


for request in map(json.loads, sys.stdin):
    print(json.dumps({"id": request["id"], **execute(request["op"], request["key"], request["value"])}), flush=True)
