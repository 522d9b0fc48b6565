"""Campaigns whose timeouts, intervals, limits, latencies and fault lengths are independent of each other.

Each number is drawn on a logarithmic scale. Each campaign expects all guarantees of its settings.
"""

import math
import pathlib
import random
import re

Section = dict[str, object]

# This page is generated from the node's table of settings, so it lists every new setting.
REFERENCE = pathlib.Path(__file__).parents[2] / "docs/reference/campaign-keys.md"
NUMERIC_SETTING = re.compile(r"^\| `(\w+)` \| (integer|duration), (\d+)(?:ms)? to (\d+)", re.MULTILINE)
# These settings describe the shape of a cluster or its gossip layer.
NOT_DRAWN = {"nodes", "replication", "near_neighbors", "broadcast_retention_kib"}
# Below this rate, the load adds data faster than a wiped node can fetch it.
FLOORS = {"merkle_bytes_per_s": 4096}
RING_CHANGES = {"join", "replace", "retire"}
DURATION_MAX_MS = 30_000
INTEGER_MAX = 1_000_000


def logarithmic(rng: random.Random, low: int, high: int) -> int:
    return round(low * math.pow(high / low, rng.random()))


def duration(rng: random.Random, low_ms: int, high_ms: int) -> str:
    return f"{logarithmic(rng, low_ms, high_ms)}ms"


def numeric_settings(rng: random.Random) -> Section:
    table = REFERENCE.read_text().split("\n## `cluster`\n")[1].split("\n#")[0]
    integers: dict[str, int] = {}
    times: dict[str, int] = {}
    for name, kind, low, high in NUMERIC_SETTING.findall(table):
        # If every limit were drawn in each campaign, one of them would almost always stop the cluster.
        if name in NOT_DRAWN or rng.random() < 2 / 3:
            continue
        if kind == "duration":
            times[name] = logarithmic(rng, max(int(low), 5), DURATION_MAX_MS)
        else:
            integers[name] = logarithmic(rng, max(int(low), FLOORS.get(name, 1)), min(int(high), INTEGER_MAX))

    # The node refuses the other order of these pairs.
    for shorter, longer, factor in [("heartbeat_interval", "heartbeat_timeout", 2), ("request_timeout", "tombstone_grace", 1)]:
        if shorter in times or longer in times:
            least = factor * times.setdefault(shorter, logarithmic(rng, 10, DURATION_MAX_MS))
            if longer in times or factor > 1:
                times[longer] = max(least, times.get(longer, logarithmic(rng, 10, DURATION_MAX_MS)))
    return {**integers, **{name: f"{value}ms" for name, value in times.items()}}


def faults(rng: random.Random, nodes: int) -> Section:
    kinds: dict[str, Section] = {name: {"nodes": rng.choice(["one", "majority"])} for name in ["crash", "pause", "power-cut"]}
    kinds |= {name: {} for name in ["join", "replace"] + ["retire"] * (nodes > 3)}
    kinds["partition"] = {"shapes": rng.choice(["random-halves", "isolate-one", "bridge", "one-way"])}
    kinds["restore"] = {"age": duration(rng, 100, 10_000), "quiet": duration(rng, 1, 1000), "weight": 0}
    chosen = {name: kinds[name] for name in rng.sample(sorted(kinds), rng.randint(0, 2))}
    chosen["wipe"] = {"quiet": duration(rng, 1, 1000), "at_least": 5, "weight": 0}
    listed = [{name: {**keys, "for": duration(rng, 100, 2000)}} for name, keys in chosen.items()]

    target, *others = rng.sample([f"n{number}" for number in range(1, nodes + 1)], rng.randint(2, nodes - 1))
    # A fault cannot name nodes if the members of the ring change.
    pairs = {"between": "random-pairs"} if chosen.keys() & RING_CHANGES else {"target": target, "from": others}
    listed.append({"links": {**pairs, "latency": duration(rng, 20, 1000), "for": "15s"}})
    spares = sum(name in ("join", "replace") for name in chosen)
    return {"between": duration(rng, 100, 500), "max_concurrent": 3, "spares": spares, "kinds": listed}


def campaign(seed: int, nodes_max: int) -> Section:
    rng = random.Random(f"timings {seed}")
    nodes = min(rng.randint(3, 5), nodes_max)
    settings: Section = {
        "nodes": nodes,
        "conflict": rng.choice(["lww", "dcc"]),
        "sloppy": rng.random() < 1 / 4,
        "hints": rng.choice(["none", "coordinator"]),
        "detection": rng.choice(["timeout", "phi"]),
        "reconciliation": rng.choice(["merkle", "rateless"]),
    }
    read, write = rng.choice([("quorum", "quorum"), ("one", "all")])
    load = {"keys": logarithmic(rng, 2, 60), "key_life": "3s", "clients": 30, "rate": 100, "read_level": read, "write_level": write}
    return {
        "campaign": f"timings-{seed}",
        "cluster": settings | numeric_settings(rng),
        "workload": {"register": load},
        "phases": {"warmup": "1s", "faults": "20s", "healed": "2s", "converge_within": "3m"},
        "faults": faults(rng, nodes),
        "expect": "all-guarantees",
    }
