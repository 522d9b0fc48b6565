"""A client program that holds the data of all nodes. Its argument is the data directory of one node."""

import json
import sys
from collections import defaultdict
from pathlib import Path
from typing import Any

disks = Path(sys.argv[1]).parent
registers: dict[str, dict[str, int]] = defaultdict(dict)
sets: dict[tuple[str, str], set[int]] = defaultdict(set)
NEXT = {"n1": "n2", "n2": "n3", "n3": "n1"}


def execute(request: dict[str, Any]) -> object:
    node, key, value = request["node"], request["key"], request["value"]
    # A node that has not joined is an empty cluster of its own.
    data = registers["main" if (disks / node / "joined").exists() else node]
    match request["data"], request["op"]:
        case "register", "write":
            data[key] = value
        case "register", "scan":
            return sorted([name, stored] for name, stored in data.items() if name.startswith(key))[: value - request.get("page_rows", 0)]
        case "register", _:
            return [data[key], data[key] + 1] if key == "list" else data.get(key)
        case "cluster", "pending":
            return {"hints": 0, "transfers": int((disks / "n1" / "busy").exists())}
        case "set", "add":
            sets[node, key].add(value)
            sets[NEXT[node], key].add(value)
        case "set", "read":
            return sorted(sets[node, key] | (set() if request["level"] == "one" else sets[NEXT[node], key]))
    return None


for line in sys.stdin:
    request = json.loads(line)
    is_replaced = request["node"] in NEXT and not (disks / request["node"] / "joined").exists()
    response = {"fail": "the node is dead"} if is_replaced else {"ok": execute(request)}
    print(json.dumps({"id": request["id"], **response}), flush=True)
