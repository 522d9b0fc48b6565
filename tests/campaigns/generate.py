"""Writes random valid campaigns for Hearsay's own node. A correct node passes all of them.

A seed determines a campaign: its size, settings, workload and overlapping faults. `--swarm` varies
one campaign within bounds that its author chose, whereas these campaigns have no such bounds.

The profile `wide` varies every setting in clusters of all sizes. The profile `promises` writes small
campaigns on both sides of each condition of `hearsay promises`, which check every guaranteed model.
The profile `restores` adds `restore` faults to those campaigns.
The profile `zones` spreads those campaigns over zones, with local levels, faults on zones and failover.
The profile `waits` combines zones, churn, slow links and short wipes, so that faults must wait for the cluster.
The profile `timings` draws every timeout, limit, latency and fault length on a logarithmic scale.
The profile `scenarios` writes steps that combine faults with zones, preloads, churn and addresses.
The profile `subject-scenarios` writes such steps for the scorecard of the simulated subject.
The profiles `lasting`, `lasting-swarms`, `lasting-scenarios` and `lasting-subject-scenarios` end with a fault that is never healed.
The profile `lasting-anomalies` has such faults in runs that often fail, so that they can be shrunk.
The profile `anomalies` is the other exception: its campaigns expect more than the node guarantees, so that
tests/tests/fast/simulation/oracle can count the violations that the checkers find.
"""

import argparse
import functools
import json
import pathlib
import random
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import scenarios
import timings

Section = dict[str, object]

# Each setting keeps its default in two of three campaigns.
SETTINGS: dict[str, list[object]] = {
    "vnodes": [1, 3, 16],
    "read_repair": ["async", "none"],
    "request_timeout": ["500ms", "2s"],
    "repair_timeout": ["5ms", "400ms"],
    "requests_max": [256],
    "heartbeat_interval": ["400ms"],
    "heartbeat_timeout": ["2s"],
    "merkle_interval": ["500ms", "3s"],
    "merkle_depth": [0, 4, 10],
    "merkle_fan_out": [2, 4],
    "merkle_bytes_per_s": [200_000],
    "reconciliation": ["rateless"],
    "hints": ["coordinator"],
    "sloppy": [True],
    "speculative_delay": ["20ms"],
    "speculative_percentile": [90],
    "detection": ["phi"],
    "digest_reads": [False],
}
DCC_SETTINGS: dict[str, list[object]] = {"exchange_interval": ["200ms", "1s"], "dot_log_max": [1, 100]}
HINT_SETTINGS: dict[str, list[object]] = {"hint_window": ["2s"], "hints_bytes": [4096], "hint_replay": [200]}
GOSSIP_SETTINGS: dict[str, list[object]] = {
    "protocol": ["direct", "periodic", "rumor", "tree"],
    "membership": ["full"],
    "exchange_interval": ["500ms"],
}
DATA_WORKLOADS = ["register", "register", "set", "counter", "scan"]
GOSSIP_WORKLOADS = ["broadcast", "options", "membership"]
# The other workloads derive their expectations from the settings and the faults.
EXPECTATIONS = {"broadcast": {"broadcast": "holds", "convergence": "holds"}, "options": {"convergence": "holds"}}
SHAPES = ["halves", "random-halves", "isolate-one", "majorities-ring", "bridge", "one-way", "clients"]
SIZES = ["one", "minority", "majority", "all"]
LEVELS = ["one", "quorum", "quorum", "all"]

# Short timeouts let a run of a few seconds detect failures, fall back and recover.
PROMISE_TIMING: Section = {
    "request_timeout": "300ms",
    "repair_timeout": "60ms",
    "heartbeat_interval": "150ms",
    "heartbeat_timeout": "450ms",
}
PROMISE_SETTINGS = {name: SETTINGS[name] for name in ["reconciliation", "speculative_delay", "digest_reads"]}
WRITES = ("register", {"read": 60, "write": 40})
DELETES = ("register", {"read": 60, "write": 25, "delete": 15})
SCANS = ("scan", {"read": 40, "scan": 20, "write": 30, "delete": 10})
REMOVALS = ("set", {"read": 25, "add": 40, "remove": 35})
COLLECTIONS = [(name, {"read": 40, "add": 30, "update": 30}) for name in ["set", "counter"]]
# Hot keys expose races. Keys that go cold expose lost writes and deleted values that return.
HOT, WARM, COLD = {"keys": 2, "key_life": "2s"}, {"keys": 20}, {"keys": 6, "key_life": "1s"}
OUTAGES = ["crash", "pause", "power-cut"]
CHURN = ["wipe", "join", "retire", "replace", "replace-and-return"]

# The values from which a campaign of the profile `promises` chooses.
CHOICES: dict[str, list[Any]] = {
    "data": [("lww", mix) for mix in [WRITES, DELETES] * 4 + [SCANS]]
    + [("dcc", mix) for mix in [WRITES, DELETES, SCANS, REMOVALS, *COLLECTIONS]],
    "keys": [HOT, WARM, COLD],
    "replication": [1, 2, 3, 3, 3, 3, 4, 5],
    "other_nodes": [0, 0, 1, 2],
    "read": ["quorum", "random"],
    # R + W - N. Most pairs of levels just overlap, or just fail to.
    "overlap": [0, 1, 1, 1, 2],
    "write_any": [True] + [False] * 9,
    "sloppy": [True, False, False, False],
    "primaries": [True, False],
    "sticky": [0, 0, 6],
    "read_repair": ["blocking"] * 4 + ["async", "none"],
    "anti_entropy_ms": [0, 300, 300, 300, 300, 1000, 1000],
    # Shorter than an outage, near the shortest safe value, or longer than the run.
    "grace": ["short", "near", "long", "long"],
    "skew_ms": [0] * 6 + [50, 2000, 600_000],
    "clocks": ["fast", "slow", "both"],
    "shape": [shape for shape in SHAPES if shape != "clients"],
    "partition_ms": [1000, 2000, 4000],
    "fault": [None] * 4 + OUTAGES + CHURN,
    "second_fault": [None] * 8 + OUTAGES + CHURN,
    "max_concurrent": [1, 2, 3],
    "jitter": [True, False],
    "warmup": ["500ms"],
    "restarts": [0],
}
REGISTERS: dict[str, list[Any]] = {"data": [("lww", WRITES), ("lww", DELETES)]}
EXPIRY: dict[str, list[Any]] = {
    "keys": [COLD],
    "grace": ["short", "near"],
    "shape": ["random-halves", "random-halves", "isolate-one"],
    "partition_ms": [4000],
    "replication": [2, 3],
}
SKEW: dict[str, list[Any]] = {
    "read": ["quorum"],
    "read_repair": ["blocking"],
    "grace": ["near", "long"],
    "fault": [None],
    "max_concurrent": [3],
}
# A value returns if a replica has it before an outage, misses its delete, and gets no later write.
MISSED_DELETES: dict[str, list[Any]] = {
    "warmup": ["3s"],
    "keys": [{"keys": 50}],
    "shape": ["isolate-one"],
    "replication": [3],
    "other_nodes": [0],
}
# A deleted value returns if successive restores bring it back and erase every record of its delete.
OLD_DELETES: dict[str, list[Any]] = {
    "data": [("dcc", DELETES), ("dcc", DELETES), ("dcc", REMOVALS), ("lww", DELETES)],
    "keys": [COLD],
    "replication": [2, 2, 3],
    "overlap": [2],
    "grace": ["long"],
    "restores": [12],
}
# A counterexample needs several choices to coincide, so each campaign narrows them to one boundary.
BOUNDARIES: dict[str, dict[str, list[Any]]] = {
    "anything": {},
    "skew and sessions": SKEW | REGISTERS | {"skew_ms": [50, 2000], "keys": [HOT]},
    "skew and tombstones": {
        **SKEW,
        **MISSED_DELETES,
        "data": [("lww", DELETES)],
        "skew_ms": [600_000],
        "clocks": ["fast"] * 4 + ["slow", "both"],
        "partition_ms": [2000, 4000],
    },
    "outages and tombstones": EXPIRY | MISSED_DELETES | {"data": [("lww", DELETES), ("dcc", REMOVALS)]},
    "expiring fallback copies": {
        **EXPIRY,
        "data": [("lww", WRITES)],
        "sloppy": [True],
        "other_nodes": [1, 4, 4],
        "primaries": [True, False, False],
        "skew_ms": [0],
    },
    "expiring hints": {**EXPIRY, "data": [("lww", WRITES), ("dcc", WRITES)], "write_any": [True], "other_nodes": [0, 2, 2], "skew_ms": [0]},
    "primary replicas": REGISTERS | {"sloppy": [True], "other_nodes": [1, 2], "overlap": [1, 2, 3], "keys": [HOT], "jitter": [True]},
    "own copies": REGISTERS
    | {"sticky": [6], "other_nodes": [0], "read": ["random"], "overlap": [-1, 0], "read_repair": ["blocking", "async", "none"]},
    "unrepaired reads": REGISTERS | {"read": ["all"], "read_repair": ["async", "none"], "fault": CHURN},
    "lost disks": {"fault": ["wipe", "replace"], "replication": [2, 3, 3, 5]},
    "ring changes": {"fault": ["join", "retire"], "other_nodes": [1, 2]},
    "returning nodes": {"fault": ["replace-and-return"], "data": CHOICES["data"] + [("dcc", REMOVALS)] * 6, "replication": [2, 3, 3]},
    # Nodes retire their actors only after many restarts, and at most every 16 s.
    "retired actors": {
        "data": [data for data in CHOICES["data"] if data[0] == "dcc"],
        "restarts": [30],
        "anti_entropy_ms": [300, 1000],
        "fault": [None, *CHURN],
        "skew_ms": [0, 0, 0, 600_000],
    },
}

ZONE_FACTORS = [[3, 3], [3, 3, 3], [2, 2], [1, 1, 1], [3, 1], [2, 2, 1], [4, 2]]
# `None` keeps a level that ignores zones.
ZONE_LEVELS = [None, "local-one", "local-quorum", "local-quorum", "local-quorum", "each-quorum", "each-quorum"]
ZONE_PARTITIONS: list[Section] = [{}, {"from": "zone"}, {"from": "zone", "shapes": "one-way"}, {"shapes": "clients"}]

ANOMALY_MODELS = [
    "monotonic-reads",
    "monotonic-quorum-reads",
    "read-your-writes",
    "monotonic-writes",
    "writes-follow-reads",
    "convergence",
    "acknowledged-writes",
]
# The planted bugs that can affect a few registers, by conflict policy.
ANOMALY_BUGS = {
    "both": [
        "acknowledge-before-durable",
        "replica-counted-twice",
        "timeout-reported-as-failed",
        "digest-mismatch-ignored",
        "downgraded-read",
        "empty-node-answers",
        "hint-removed-unsent",
        "leaves-too-early",
        "evicted-keeps-writes",
    ],
    "lww": [
        "update-not-logged",
        "restart-forgets-tombstones",
        "restart-reuses-stamps",
        "retry-restamped",
        "delete-keeps-stamp",
        "stale-digest",
        "oldest-wins",
        "merkle-misses-deletes",
        "exchange-merges-nothing",
        "tombstone-dropped-early",
        "drops-too-early",
    ],
    "dcc": [
        "exchange-merges-all-entries",
        "dot-log-pruned-early",
        "strip-without-fill",
        "clock-before-fill",
        "counter-reused",
        "siblings-dropped",
        "empty-container-removed-early",
        "context-ignored",
        "hint-without-context",
    ],
}


def vary(rng: random.Random, settings: dict[str, list[object]]) -> Section:
    return {name: rng.choice(values) for name, values in settings.items() if rng.random() < 1 / 3}


def cluster(rng: random.Random, nodes: int, workload_name: str) -> Section:
    section: Section = {"nodes": nodes, "replication": min(nodes - 1, rng.choice([2, 3, 3, 3, 5])), **vary(rng, SETTINGS)}
    if "hints" in section:
        section |= vary(rng, HINT_SETTINGS)
    if workload_name in ("set", "counter") or rng.random() < 1 / 4:
        section |= {"conflict": "dcc", **vary(rng, DCC_SETTINGS)}
    if workload_name in GOSSIP_WORKLOADS or rng.random() < 1 / 3:
        gossip = vary(rng, GOSSIP_SETTINGS)
        section["dissemination"] = gossip | ({"membership": "full"} if gossip.get("protocol") in ("direct", "tree") else {})
    return section


def workload(rng: random.Random, name: str) -> Section:
    if name == "membership":
        return {"interval": "1s"}
    if name in GOSSIP_WORKLOADS:
        return {"clients": 4, "rate": 8}
    levels = {"read_level": rng.choice(LEVELS), "write_level": rng.choice(LEVELS)}
    revisits = vary(rng, {"revisits": [50, 100]}) if name in ("register", "set", "counter") else {}
    return {"keys": rng.choice([5, 20]), "clients": 8, "rate": 60, **levels, **revisits}


def faults(rng: random.Random, workload_name: str) -> Section:
    kinds: dict[str, Section] = {name: {"nodes": rng.choice(SIZES)} for name in ["crash", "pause", "power-cut", "leave"]}
    kinds |= {name: {} for name in ["join", "retire", "replace", "replace-and-return", "wipe"]}
    kinds["partition"] = {"shapes": rng.sample(SHAPES, 2)}
    kinds["links"] = {"between": rng.choice(["nodes", "all", "one-node", "random-pairs"]), "latency": "20ms", "loss": "3%"}
    swap = rng.random() < 0.3
    kinds["address-change"] = {"nodes": 2 if swap else rng.choice(SIZES), "swap": swap, "dns_delay": ["0s", "3s"]}
    kinds["dns"] = {"nodes": rng.choice(SIZES), "restart": rng.random() < 0.5}
    kinds["clock"] = {"nodes": rng.choice(SIZES), "offset": ["-2s", "2s"]}
    # The other workloads write nothing to disk.
    if workload_name in DATA_WORKLOADS:
        kinds |= {name: {"nodes": rng.choice(SIZES)} for name in ["slow-disk", "failing-disk", "full-disk"]}
        kinds["restore"] = {"age": ["500ms", "10s"]}

    chosen = rng.sample(sorted(kinds), rng.randint(2, 4))
    listed = [{name: {**kinds[name], "for": "5s" if name == "replace-and-return" else ["1s", "3s"]}} for name in chosen]
    spares = sum(name == "join" or name.startswith("replace") for name in chosen)
    return {"between": ["300ms", "1s"], "max_concurrent": rng.randint(1, 3), "spares": spares, "kinds": listed}


def campaign(seed: int, nodes_max: int) -> Section:
    rng = random.Random(seed)
    # The distribution is logarithmic, because the cost of a run grows with the square of its size.
    nodes = round(4 * (nodes_max / 4) ** rng.random())
    name = rng.choice(DATA_WORKLOADS + GOSSIP_WORKLOADS)
    return {
        "campaign": f"generated-{seed}",
        "cluster": cluster(rng, nodes, name),
        "workload": {name: workload(rng, name)},
        "phases": {"warmup": "1s", "faults": "20s", "healed": "2s"},
        "faults": faults(rng, name),
    } | ({"expect": EXPECTATIONS[name]} if name in EXPECTATIONS else {})


def promise_workload(rng: random.Random, choice: SimpleNamespace) -> Section:
    (name, mix), replicas = choice.data[1], choice.replication
    read = {"quorum": replicas // 2 + 1, "all": replicas, "random": rng.randint(1, replicas)}[choice.read]
    write = min(max(replicas - read + choice.overlap, 1), replicas)
    section: Section = {"mix": mix, **choice.keys, "clients": 6, "rate": 80, "sticky": choice.sticky}
    section |= {"read_level": read, "write_level": "any" if choice.write_any else write}
    if name == "scan":
        section["groups"] = 2
    if name == "register" and choice.sloppy and choice.primaries:
        levels = {"read_primaries": read, "write_primaries": write}
        section |= {key: rng.choice([level, level, rng.randint(1, replicas)]) for key, level in levels.items()}
    return {name: section}


def promise_faults(rng: random.Random, choice: SimpleNamespace, nodes: int, restores: bool) -> tuple[Section, int]:
    """Returns a schedule, and the length of a phase in which each of its faults fits."""
    kinds: dict[str, Section] = {name: {"nodes": rng.choice(SIZES)} for name in OUTAGES}
    kinds |= {name: {} for name in CHURN} | {"wipe": {"quiet": "1s", "weight": 0}}
    if nodes <= max(choice.replication, 3):
        del kinds["retire"]
    # A power cut can start late, and a clock fault cannot be verified on a node that is down.
    if choice.skew_ms:
        del kinds["power-cut"]
    # Under `dcc`, a returning node waits for anti-entropy before it exits.
    if choice.data[0] == "dcc" and not choice.anti_entropy_ms:
        del kinds["replace-and-return"]
    chosen = {name: kinds[name] for name in [choice.fault, choice.second_fault] if name in kinds}
    lengths = {name: 4000 if name == "replace-and-return" else rng.choice([500, 1500]) for name in chosen}

    chosen["partition"], lengths["partition"] = {"shapes": choice.shape}, choice.partition_ms
    if skew := choice.skew_ms:
        offset = {"fast": f"{skew}ms", "slow": f"-{skew}ms", "both": [f"-{skew // 2}ms", f"{skew // 2}ms"]}[choice.clocks]
        chosen["clock"], lengths["clock"] = {"nodes": rng.choice(["one", "majority"]), "offset": offset}, 3000
    phase_ms = max(4000, sum(length + 200 for length in lengths.values()) + 200 + 2000 * ("wipe" in chosen))
    if choice.restarts:
        chosen["crash"], lengths["crash"] = {"nodes": ["one", "majority"], "at_least": choice.restarts}, 1000
        phase_ms += 1500 * choice.restarts
    if restores:
        count, age = choice.restores, rng.choice([["100ms", "1s"], ["1s", "5s"], ["1s", "15s"], ["3s", "1m"]])
        chosen["restore"], lengths["restore"] = {"age": age, "quiet": rng.choice(["0s", "500ms"]), "at_least": count, "weight": 0}, 300
        phase_ms += 1400 * count
    if choice.jitter:
        chosen["links"], lengths["links"] = {"jitter": "40ms", "loss": rng.choice(["0%", "3%"])}, phase_ms - 500

    listed = [{name: {**keys, "for": f"{lengths[name]}ms"}} for name, keys in chosen.items()]
    spares = sum(name == "join" or name.startswith("replace") for name in chosen)
    return {"between": "200ms", "max_concurrent": choice.max_concurrent, "spares": spares, "kinds": listed}, phase_ms


def promise_campaign(seed: int, nodes_max: int, restores: bool = False, size: tuple[int, int] | None = None) -> dict[str, Any]:
    rng = random.Random(seed)
    boundary = list(BOUNDARIES)[seed % len(BOUNDARIES)]
    narrower = {"restores": [2, 3]} | (OLD_DELETES if seed % 3 == 0 else {}) if restores else {}
    choice = SimpleNamespace(**{name: rng.choice(values) for name, values in (CHOICES | BOUNDARIES[boundary] | narrower).items()})
    nodes = max(3, min(choice.replication + choice.other_nodes, 6, nodes_max))
    nodes, choice.replication = size or (nodes, min(choice.replication, nodes))
    schedule, phase_ms = promise_faults(rng, choice, nodes, restores)

    near_ms = phase_ms + choice.skew_ms + nodes * choice.anti_entropy_ms + rng.randint(300, 1000)
    grace_ms, interval = {"short": 1000, "near": near_ms, "long": 60_000}[choice.grace], f"{choice.anti_entropy_ms}ms"
    settings: Section = {"nodes": nodes, "replication": choice.replication, "conflict": choice.data[0], "sloppy": choice.sloppy}
    settings |= {
        "read_repair": choice.read_repair,
        "tombstone_grace": f"{grace_ms}ms",
        "merkle_interval": interval,
        "exchange_interval": interval,
    }
    settings |= PROMISE_TIMING | vary(rng, PROMISE_SETTINGS)
    if choice.write_any or rng.random() < 1 / 3:
        settings |= {"hints": "coordinator", **vary(rng, HINT_SETTINGS)}
    return {
        "campaign": f"promises-{seed}",
        "about": f"Tests the boundary: {boundary}",
        "cluster": settings,
        "workload": promise_workload(rng, choice),
        "phases": {
            "warmup": choice.warmup,
            "faults": f"{phase_ms}ms",
            "healed": "2s",
            "converge_within": "90s" if choice.anti_entropy_ms else "10s",
        },
        "faults": schedule,
        "expect": "all-guarantees",
    }


def anomaly_faults(rng: random.Random, nodes: int) -> tuple[Section, int]:
    """Returns a partition with up to four other faults, and the length of their phase."""
    kinds: dict[str, Section] = {name: {"nodes": rng.choice(SIZES)} for name in ["crash", "pause", "power-cut"]}
    kinds |= {name: {} for name in ["join", "replace", "replace-and-return"] + ["retire"] * (nodes > 3)}
    kinds["wipe"] = {"quiet": "200ms"}
    chosen = {name: kinds[name] for name in rng.sample(sorted(kinds), rng.randint(0, 2))}
    chosen["partition"] = {"shapes": rng.choice(["random-halves", "isolate-one", "bridge", "one-way"])}
    if rng.random() < 1 / 2:
        chosen["clock"] = {"nodes": "one", "offset": rng.choice(["", "-"]) + rng.choice(["20ms", "300ms", "2s"])}
    if rng.random() < 1 / 3:
        chosen["links"] = {"between": rng.choice(["nodes", "all"]), "jitter": "80ms", "loss": "3%"}

    lengths = {name: 4000 if name == "replace-and-return" else rng.choice([800, 2000]) for name in chosen}
    listed = [{name: {**keys, "for": f"{lengths[name]}ms"}} for name, keys in chosen.items()]
    spares = sum(name == "join" or name.startswith("replace") for name in chosen)
    schedule: Section = {"between": "200ms", "max_concurrent": rng.randint(1, 3), "spares": spares, "kinds": listed}
    return schedule, max(3000, sum(length + 200 for length in lengths.values()) + 200)


def anomaly_campaign(seed: int, nodes_max: int) -> Section:
    """Returns a weak configuration with so few operations that most anomalies occur once or twice."""
    rng = random.Random(seed)
    conflict = rng.choice(["lww", "lww", "dcc"])
    nodes, replication = min(rng.randint(3, 5), nodes_max), rng.choice([2, 3, 3])
    schedule, phase_ms = anomaly_faults(rng, nodes)

    interval = rng.choice(["0s"] + ["300ms", "1s"] * 5)
    settings: Section = {"nodes": nodes, "replication": replication, "conflict": conflict, "sloppy": rng.random() < 1 / 4}
    settings |= {"merkle_interval": interval, "exchange_interval": interval, "hints": rng.choice(["none", "coordinator"])}
    settings |= {"tombstone_grace": rng.choice(["1s", "1h", "1h", "1h"])} | PROMISE_TIMING | vary(rng, PROMISE_SETTINGS)

    clients = rng.randint(2, 5)
    load: Section = {"clients": clients, "sticky": rng.choice([0, 0, 1, clients]), "rate": rng.choice([10, 20, 30])}
    load |= rng.choice([{"keys": 2}, {"keys": 2, "key_life": "2s"}, {"keys": 3, "key_life": "1s"}, {"keys": 8}])
    load["mix"] = {"read": 60, "write": 30, "delete": rng.choice([0, 5, 15])}
    load["read_level"] = rng.choice(["one", "one", "quorum"])
    load["write_level"] = rng.choice(["one", "one", "quorum", "one" if settings["hints"] == "none" else "any"])

    # A campaign has no key for a planted bug, so its description names the option.
    bug = rng.choice(ANOMALY_BUGS["both"] + ANOMALY_BUGS[conflict])
    return {
        "campaign": f"anomalies-{seed}",
        "about": f"Run it with --plant {bug}." if rng.random() < 1 / 2 else "Run it without a planted bug.",
        "cluster": settings,
        "workload": {"register": load},
        "phases": {"warmup": "300ms", "faults": f"{phase_ms}ms", "healed": "300ms", "converge_within": "8s"},
        "faults": schedule,
        "expect": dict.fromkeys(ANOMALY_MODELS, "holds"),
    }


def restore_campaign(seed: int, nodes_max: int) -> Section:
    return promise_campaign(seed, nodes_max, restores=True) | {"campaign": f"restores-{seed}"}


def zone_faults(rng: random.Random) -> list[Section]:
    kinds: list[tuple[str, Section]] = [("partition", keys) for keys in ZONE_PARTITIONS]
    kinds += [(name, {"nodes": size}) for name in ["crash", "pause"] for size in ["all", "all", "one"]]
    return [{name: {"target": "zone", "for": "1200ms", **keys}} for name, keys in rng.sample(kinds, 3)]


def zone_campaign(seed: int, nodes_max: int) -> Section:
    rng = random.Random(f"zones {seed}")
    factors = dict(zip(["east", "west", "north"], rng.choice(ZONE_FACTORS), strict=False))
    placed = [zone for zone, factor in factors.items() for _ in range(factor)]
    placed += rng.choices(list(factors), k=max(0, min(rng.choice([0, 0, 1, 3, 8]), nodes_max - len(placed))))
    rng.shuffle(placed)
    result = promise_campaign(seed, nodes_max, restores=rng.random() < 1 / 6, size=(len(placed), sum(factors.values())))

    nodes = {zone: [f"n{number}" for number, own in enumerate(placed, 1) if own == zone] for zone in factors}
    zones: Section = {"names": list(factors), "nodes": nodes, "replication": factors, "latency": f"{rng.choice([0, 5, 20])}ms"}
    zones |= vary(rng, {"clients": ["east"], "failover": ["0s", "200ms"]})
    if rng.random() < 1 / 6:
        result["cluster"]["dissemination"], zones["near_neighbors"] = {}, 3

    (load,) = result["workload"].values()
    for direction in ["read", "write"]:
        if level := rng.choice(ZONE_LEVELS):
            load |= {key: level for key in [f"{direction}_level", f"{direction}_primaries"] if key in load}

    schedule, phases = result["faults"], result["phases"]
    schedule["kinds"] += zone_faults(rng)
    phases["faults"] = f"{int(phases['faults'].removesuffix('ms')) + 4200}ms"
    return result | {"campaign": f"zones-{seed}", "zones": zones}


def wait_campaign(seed: int, nodes_max: int) -> Section:
    rng = random.Random(f"waits {seed}")
    names = ["east", "west", "north"][: rng.choice([2, 2, 3])]
    nodes = min(len(names) * rng.choice([3, 3, 4]), max(nodes_max, 3 * len(names)))
    churn = rng.sample(["join", "replace", "retire"] if nodes > 3 * len(names) else ["join", "replace"], rng.randint(1, 2))

    kinds: dict[str, Section] = {name: {"for": ["500ms", "2s"]} for name in churn}
    kinds["wipe"] = {"for": ["100ms", "500ms"], "quiet": "500ms", "at_least": 2, "weight": 0}
    kinds["links"] = {"latency": rng.choice(["20ms", "100ms"]), "jitter": "20ms", "loss": rng.choice(["0%", "3%"]), "for": ["4s", "10s"]}
    outage = rng.choice(["partition", "crash", "pause"])
    kinds[outage] = {"target": "zone", "for": ["1s", "4s"]} | ({} if outage == "partition" else {"nodes": rng.choice(["one", "all"])})

    level = rng.choice(["local-quorum", "quorum"])
    load = {"keys": 5, "key_life": "2s", "clients": 3, "rate": 20, "read_level": level, "write_level": level}
    listed = [{name: keys} for name, keys in kinds.items()]
    spares = sum(name != "retire" for name in churn)
    return {
        "campaign": f"waits-{seed}",
        "cluster": {"nodes": nodes, "vnodes": 2, "conflict": rng.choice(["lww", "dcc"])},
        "zones": {"names": names, "replication": 3, "latency": rng.choice(["5ms", "40ms", "100ms"])},
        "workload": {"register": load},
        "phases": {"warmup": "1s", "faults": "16s", "healed": "2s"},
        "faults": {"between": ["200ms", "1s"], "max_concurrent": rng.randint(1, 3), "spares": spares, "kinds": listed},
    }


def outlives(level: object, losses: list[tuple[int, int]]) -> bool:
    """Returns whether a level survives a loss, which is the lost and the total number of a key's replicas in each zone."""
    if level not in ZONE_LEVELS:
        losses = [(sum(lost for lost, _ in losses), sum(replicas for _, replicas in losses))]
    for lost, replicas in losses:
        needed = (
            level if isinstance(level, int) else {"one": 1, "any": 1, "local-one": 1, "all": replicas}.get(str(level), replicas // 2 + 1)
        )
        if needed + lost > replicas or (lost > 1 and needed <= lost):
            return False
    return True


def node_losses(rng: random.Random, nodes: int, has_churn: bool) -> list[Section]:
    """Returns some faults that take one node."""
    faults: list[Section] = [{"crash": {"nodes": "one"}}, {"partition": {"shapes": "isolate-one"}}]
    if not has_churn:
        faults += [{"partition": {"target": "n2", "shapes": "one-way"}}, {"partition": {"target": "n1", "from": "n3"}}]
        faults += [{"partition": {"target": "n2", "shapes": "clients"}}]
        if nodes >= 5:
            faults += [{"partition": {"target": "n1", "from": ["n3", "n4"]}}]
    return rng.sample(faults, rng.choice([1, 1, 2]))


def zone_losses(zones: dict[str, Any], zone: str) -> list[Section]:
    """Returns the faults that take a zone. The larger side of a partition remains."""
    is_minority = 2 * len(zones["nodes"][zone]) < sum(map(len, zones["nodes"].values()))
    faults: list[Section] = [{"crash": {"target": zone, "nodes": "all"}}]
    return faults + [{"partition": {"target": zone}}] * is_minority


def add_lasting_fault(rng: random.Random, result: dict[str, Any]) -> dict[str, Any]:
    """Ends a campaign with a fault that is never healed, and replaces the levels that would not survive it."""
    settings = result["cluster"]
    schedule = result["faults"]
    (load,) = result["workload"].values()
    settings["replication"] = max(settings["replication"], 3)
    settings["nodes"] = max(settings["nodes"], settings["replication"] + any("retire" in kind for kind in schedule["kinds"]))
    has_churn = any(name in CHURN for kind in schedule["kinds"] for name in kind)

    schedule["lasting"] = node_losses(rng, settings["nodes"], has_churn)
    losses = [[(1, settings["replication"])]]
    if zones := result.get("zones"):
        factors = zones["replication"]
        losses = [[(int(name == zone), factor) for name, factor in factors.items()] for zone in factors]
        zone = rng.choice(list(factors))
        entire_zone = [(factor * (name == zone), factor) for name, factor in factors.items()]
        if not has_churn and outlives("quorum", entire_zone):
            schedule["lasting"] = zone_losses(zones, zone)
            losses = [entire_zone]

    for direction in ["read", "write"]:
        keys = [key for key in [f"{direction}_level", f"{direction}_primaries"] if key in load]
        if not all(outlives(load[key], loss) for key in keys for loss in losses):
            load |= dict.fromkeys(keys, "quorum")
    return result


def lasting_campaign(seed: int, nodes_max: int) -> Section:
    """Returns a campaign of another profile whose last fault is never healed."""
    rng = random.Random(f"lasting {seed}")
    profile = rng.choice([campaign, promise_campaign, promise_campaign, restore_campaign, zone_campaign, zone_campaign])
    result: dict[str, Any] = profile(seed, min(nodes_max, 12))
    if result["workload"].keys() & {"broadcast", "options"}:
        result["workload"], result["expect"] = {"membership": workload(rng, "membership")}, {"membership": "holds"}
    if profile is campaign:
        # A lasting fault leaves less time for the longest combinations of required faults.
        result["phases"]["faults"] = "25s"
    elif profile is not zone_campaign and rng.random() < 1 / 3:
        result["preload"] = {"keys": 100}
    return add_lasting_fault(rng, result) | {"campaign": f"lasting-{seed}"}


def lasting_swarm(seed: int, nodes_max: int) -> Section:
    """Returns a campaign for `--swarm`, in which every choice survives the fault that is never healed."""
    rng = random.Random(f"lasting swarm {seed}")
    choices: Section = {
        "nodes": [5, max(5, min(nodes_max, 7))],
        "replication": [3, 5],
        "read_level": ["one", "two", "quorum"],
        "write_level": ["one", "two", "quorum"],
        "read_repair": ["blocking", "async", "none"],
        "hints": ["none", "coordinator"],
        "sloppy": [True, False],
        "reconciliation": ["merkle", "rateless"],
        "vnodes": [1, 8],
        "keys": [2, 20],
    }
    kinds: dict[str, Section] = {name: {"nodes": rng.choice(SIZES)} for name in OUTAGES}
    kinds |= {"partition": {"shapes": rng.sample(SHAPES, 3)}, "wipe": {"quiet": "1s"}, "restore": {"age": ["100ms", "3s"]}}
    listed = [{name: {**kinds[name], "for": "1s"}} for name in rng.sample(sorted(kinds), 3)]
    result: dict[str, Any] = {
        "campaign": f"lasting-swarm-{seed}",
        "cluster": {"nodes": 5, "replication": 3, "conflict": rng.choice(["lww", "dcc"])} | PROMISE_TIMING,
        "workload": {"register": {"keys": 6, "clients": 5, "rate": 50}},
        "phases": {"warmup": "1s", "faults": "14s", "healed": "2s"},
        "faults": {"between": "300ms", "kinds": listed},
        "swarm": {name: values for name, values in choices.items() if rng.random() < 2 / 3},
    }
    return add_lasting_fault(rng, result)


def lasting_anomaly(seed: int, nodes_max: int) -> Section:
    """Returns a campaign or a scenario that expects too much, so that it often leaves a failure to shrink."""
    if seed % 3 == 0:
        return scenarios.failing_scenario(seed)
    result = add_lasting_fault(random.Random(f"lasting anomaly {seed}"), anomaly_campaign(seed, nodes_max))
    return result | {"campaign": f"lasting-anomalies-{seed}", "about": "Expects more than its levels guarantee."}


PROFILES: dict[str, Callable[[int, int], Section]] = {
    "wide": campaign,
    "promises": promise_campaign,
    "restores": restore_campaign,
    "zones": zone_campaign,
    "waits": wait_campaign,
    "lasting": lasting_campaign,
    "lasting-swarms": lasting_swarm,
    "lasting-scenarios": functools.partial(scenarios.sections, is_subject=False, has_loss=True),
    "lasting-subject-scenarios": functools.partial(scenarios.sections, is_subject=True, has_loss=True),
    "lasting-anomalies": lasting_anomaly,
    "timings": timings.campaign,
    "scenarios": scenarios.own_node,
    "subject-scenarios": scenarios.simulated_subject,
    "anomalies": anomaly_campaign,
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=pathlib.Path)
    parser.add_argument("--profile", choices=PROFILES, default="wide")
    parser.add_argument("--first", type=int, default=1, help="the seed of the first campaign")
    parser.add_argument("--count", type=int, default=1000)
    parser.add_argument("--nodes-max", type=int, default=60)
    arguments = parser.parse_args()

    arguments.directory.mkdir(parents=True, exist_ok=True)
    for seed in range(arguments.first, arguments.first + arguments.count):
        sections = PROFILES[arguments.profile](seed, arguments.nodes_max).items()
        (arguments.directory / f"{seed}.yaml").write_text("".join(f"{key}: {json.dumps(value)}\n" for key, value in sections))


if __name__ == "__main__":
    main()
