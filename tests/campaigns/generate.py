"""Writes random valid campaigns for Hearsay's own node. A correct node passes all of them.

A seed determines a campaign: its size, settings, workload and overlapping faults. `--swarm` varies
one campaign within bounds that its author chose, whereas these campaigns have no such bounds.

The profile `wide` varies every setting in clusters of all sizes. The profile `promises` writes small
campaigns on both sides of each condition of `hearsay promises`, which check every guaranteed model.
"""

import argparse
import json
import pathlib
import random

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
PROMISE_TIMING: Section = {"request_timeout": "300ms", "repair_timeout": "60ms", "heartbeat_interval": "150ms", "heartbeat_timeout": "450ms"}
PROMISE_SETTINGS = {name: SETTINGS[name] for name in ["read_repair", "reconciliation", "speculative_delay", "digest_reads"]}
REGISTER_MIXES = [("register", {"read": 60, "write": 40}), ("register", {"read": 60, "write": 25, "delete": 15})]
SCAN_MIX = ("scan", {"read": 15, "scan": 30, "write": 40, "delete": 15})
MIXES = {
    "lww": [*REGISTER_MIXES * 3, SCAN_MIX],
    "dcc": [
        *REGISTER_MIXES,
        SCAN_MIX,
        ("set", {"read": 40, "add": 30, "update": 30}),
        ("set", {"read": 25, "add": 40, "remove": 35}),
        ("counter", {"read": 50, "add": 20, "update": 30}),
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
    return {"keys": rng.choice([5, 20]), "clients": 8, "rate": 60, "read_level": rng.choice(LEVELS), "write_level": rng.choice(LEVELS)}


def faults(rng: random.Random, workload_name: str) -> Section:
    kinds: dict[str, Section] = {name: {"nodes": rng.choice(SIZES)} for name in ["crash", "pause", "power-cut", "leave"]}
    kinds |= {name: {} for name in ["join", "retire", "replace", "replace-and-return", "wipe"]}
    kinds["partition"] = {"shapes": rng.sample(SHAPES, 2)}
    kinds["links"] = {"between": rng.choice(["nodes", "all", "one-node", "random-pairs"]), "latency": "20ms", "loss": "3%"}
    kinds["clock"] = {"nodes": rng.choice(SIZES), "offset": ["-2s", "2s"]}
    # The other workloads write nothing to disk.
    if workload_name in DATA_WORKLOADS:
        kinds |= {name: {"nodes": rng.choice(SIZES)} for name in ["slow-disk", "failing-disk", "full-disk"]}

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
        "phases": {"warmup": "1s", "faults": "18s", "healed": "2s"},
        "faults": faults(rng, name),
    } | ({"expect": EXPECTATIONS[name]} if name in EXPECTATIONS else {})


def promise_workload(rng: random.Random, conflict: str, replication: int, sloppy: bool) -> tuple[str, Section]:
    name, mix = rng.choice(MIXES[conflict])
    # Most pairs of levels just overlap, or just fail to.
    read = rng.choice([replication // 2 + 1, rng.randint(1, replication)])
    write = min(max(replication - read + rng.choice([0, 1, 1, 1, 2]), 1), replication)
    section: Section = {"mix": mix, "clients": 6, "rate": 80, "sticky": rng.choice([0, 0, 6]), "read_level": read}
    section["write_level"] = "any" if rng.random() < 1 / 8 else write
    # Hot keys expose races. Keys that go cold expose lost writes and deleted values that return.
    section |= rng.choice([{"keys": 2, "key_life": "2s"}, {"keys": 6, "key_life": "1s"}, {"keys": 20}])
    if name == "scan":
        section["groups"] = 2
    if sloppy and name == "register" and rng.random() < 1 / 2:
        section |= {key: rng.choice([level, level, rng.randint(1, replication)]) for key, level in [("read_primaries", read), ("write_primaries", write)]}
    return name, section


def promise_faults(rng: random.Random, can_retire: bool, skew_ms: int) -> tuple[Section, int]:
    """Returns a schedule, and the length of a phase that has room for each of its faults."""
    kinds: dict[str, Section] = {name: {"nodes": rng.choice(SIZES)} for name in ["crash", "pause", "power-cut"]}
    kinds |= {name: {} for name in ["join", "replace", "replace-and-return"] + ["retire"] * can_retire}
    kinds["wipe"] = {"quiet": "200ms"}
    chosen = {name: kinds[name] for name in rng.sample(sorted(kinds), rng.randint(0, 2))}
    lengths = {name: 4000 if name == "replace-and-return" else rng.choice([500, 1500]) for name in chosen}

    chosen["partition"] = {"shapes": rng.choice([shape for shape in SHAPES if shape != "clients"])}
    lengths["partition"] = rng.choice([1000, 2000, 4000])
    if skew_ms:
        offset = rng.choice([f"{skew_ms}ms", f"-{skew_ms}ms", [f"-{skew_ms // 2}ms", f"{skew_ms // 2}ms"]])
        chosen["clock"], lengths["clock"] = {"nodes": rng.choice(["one", "majority"]), "offset": offset}, 2000
    phase_ms = max(4000, sum(length + 200 for length in lengths.values()) + 200)
    if rng.random() < 1 / 2:
        chosen["links"], lengths["links"] = {"jitter": "40ms", "loss": rng.choice(["0%", "3%"])}, phase_ms - 500

    listed = [{name: {**keys, "for": f"{lengths[name]}ms"}} for name, keys in chosen.items()]
    spares = sum(name == "join" or name.startswith("replace") for name in chosen)
    return {"between": "200ms", "max_concurrent": rng.randint(1, 3), "spares": spares, "kinds": listed}, phase_ms


def promise_campaign(seed: int, nodes_max: int) -> Section:
    rng = random.Random(seed)
    replication = min(rng.choice([1, 2, 3, 3, 3, 3, 4, 5]), nodes_max)
    sloppy = rng.random() < 1 / 3
    nodes = max(3, min(replication + rng.choice([0, 1, 2, 3] if sloppy else [0, 0, 1, 2]), 6, nodes_max))
    conflict = rng.choice(["lww", "lww", "dcc"])
    name, load = promise_workload(rng, conflict, replication, sloppy)
    skew_ms = rng.choice([0, 0, 0, 0, 50, 2000, 600_000])
    schedule, phase_ms = promise_faults(rng, nodes > max(replication, 3), skew_ms)

    # The grace period is shorter than an outage, near the shortest safe value, or longer than the run.
    grace_ms = rng.choice([1000, phase_ms + skew_ms + rng.randint(1000, 5000), 60_000])
    interval = "0s" if rng.random() < 1 / 8 else "300ms"
    settings: Section = {"nodes": nodes, "replication": replication, "conflict": conflict, "sloppy": sloppy}
    settings |= {"tombstone_grace": f"{grace_ms}ms", "merkle_interval": interval, "exchange_interval": interval}
    settings |= PROMISE_TIMING | vary(rng, PROMISE_SETTINGS)
    if load["write_level"] == "any" or rng.random() < 1 / 3:
        settings |= {"hints": "coordinator", **vary(rng, HINT_SETTINGS)}
    return {
        "campaign": f"promises-{seed}",
        "cluster": settings,
        "workload": {name: load},
        "phases": {"warmup": "500ms", "faults": f"{phase_ms}ms", "healed": "2s", "converge_within": "10s" if interval == "0s" else "30s"},
        "faults": schedule,
        "expect": "all-guarantees",
    }


PROFILES = {"wide": campaign, "promises": promise_campaign}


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
