"""Random scenarios that a correct store passes. Each key has three replicas, and the operations use a majority.

A scenario is a series of episodes. An episode disturbs the cluster, sends operations through the nodes that still
serve, and ends with a heal. The generator follows the members and the values, so every read states its result.
"""

import random
from collections.abc import Callable

Section = dict[str, object]
Step = str | Section

OUTAGES = ["crash", "power-cut", "leave", "pause"]
ZONES = ["east", "west", "north"]
PRELOADED_KEYS = 60
CHANGES_MAX = 3


class Scenario:
    """The steps so far, and the state of a correct cluster after them."""

    def __init__(self, rng: random.Random, nodes: int, is_subject: bool) -> None:
        self.rng = rng
        self.is_subject = is_subject
        self.steps: list[Step] = []
        self.members = [f"n{number}" for number in range(1, nodes + 1)]
        self.last_node = nodes
        self.changes = 0
        self.zones: dict[str, str] = {}
        self.values: dict[str, object] = {"x": None, "y": None}
        self.last_value = 0
        self.has_background = False
        self.has_operator = False

    def add(self, name: str, parameters: object) -> None:
        self.steps.append({name: parameters})

    def operate(self, absent: list[str]) -> None:
        """Adds some operations through the nodes that serve."""
        for _ in range(self.rng.randint(1, 3)):
            key = self.rng.choice(sorted(self.values))
            request: Section = {"key": key, "via": self.rng.choice([node for node in self.members if node not in absent])}
            verb = self.rng.choice(["read", "read", "write", "write", "delete"])
            if verb == "read":
                request["returns"] = self.values[key]
            elif verb == "write":
                self.last_value += 1
                request["value"] = self.values[key] = self.last_value
            else:
                self.values[key] = None
            self.add(verb, request)

    def check(self) -> None:
        """Adds a write and a read of it, which every model can use."""
        self.last_value += 1
        self.values["x"] = self.last_value
        self.add("write", {"key": "x", "value": self.last_value, "via": self.rng.choice(self.members)})
        for _ in range(2):
            self.add("read", {"key": "x", "returns": self.last_value, "via": self.rng.choice(self.members)})

    def new_member(self, predecessor: str | None) -> None:
        self.last_node += 1
        node = f"n{self.last_node}"
        self.members.append(node)
        if self.zones:
            self.zones[node] = self.zones[predecessor] if predecessor else ZONES[(self.last_node - 1) % len(ZONES)]

    def outage(self) -> None:
        node = self.rng.choice(self.members)
        self.add(self.rng.choice(OUTAGES), node)
        self.operate([node])
        self.add("heal", self.rng.choice([node, "all"]))

    def restart(self) -> None:
        target = self.rng.choice([*self.members, "all"])
        self.add(self.rng.choice(OUTAGES), {"target": target, "for": self.rng.choice(["100ms", "1s", "5s"])})

    def partial_heal(self) -> None:
        first, second = self.rng.sample(self.members, 2)
        self.add(self.rng.choice(OUTAGES), [first, second])
        self.add("heal", first)
        self.operate([second])
        self.add("heal", second)

    def partition(self) -> None:
        node = self.rng.choice(self.members)
        target = self.zones.get(node, node)
        self.add("partition", target)
        if self.is_subject:
            # The other nodes may have to elect a leader.
            self.add("wait", "3s")
        self.operate([other for other in self.members if self.zones.get(other, other) == target])
        if not self.is_subject and self.rng.random() < 1 / 2:
            self.add("read", {"key": "x", "via": node, "level": "all", "outcome": "unacknowledged", "client": "other"})
        self.add("wait", "1s")
        self.steps.append("heal")

    def zone_outage(self) -> None:
        zone = self.rng.choice(ZONES)
        self.add(self.rng.choice(OUTAGES), zone)
        self.operate([node for node in self.members if self.zones[node] == zone])
        self.add("heal", zone)

    def lost_disk(self) -> None:
        node = self.rng.choice(self.members)
        kind = self.rng.choice(["wipe", "restore"])
        if kind == "restore":
            self.add("backup", node)
            # A restore has an effect only if the node has stored something since its backup.
            self.add("repeat", {"times": 3 * len(self.members), "steps": [{"write": f"new{len(self.steps)}-$i"}]})
            self.last_value += 3 * len(self.members)
        self.add("wait", "converged")
        if self.rng.random() < 1 / 2:
            self.add("crash", node)
            self.operate([node])
        self.add(kind, {"target": node, "for": "500ms"})
        self.add("wait", "converged")

    def churn(self) -> None:
        self.changes += 1
        node = self.rng.choice(self.members)
        peers = [other for other in self.members if self.zones.get(other) == self.zones.get(node)]
        kind = self.rng.choice(["join", "replace", "replace-and-return"] + ["retire"] * (len(peers) > (1 if self.zones else 3)))
        self.add("wait", "converged")
        if kind == "join":
            self.steps.append("join")
            self.new_member(None)
            return
        if kind != "retire" and self.rng.random() < 1 / 2:
            self.add("crash", node)
            self.operate([node])
        self.add(kind, node)
        self.members.remove(node)
        if kind != "retire":
            self.new_member(node)
        if kind == "replace-and-return":
            if self.rng.random() < 1 / 2:
                self.add("address-change", self.members[-1])
            self.steps.append("heal")

    def new_address(self) -> None:
        self.add("address-change", {"target": self.rng.choice(self.members), "for": "500ms"})

    def stalled_disk(self) -> None:
        node = self.rng.choice(self.members)
        self.add("slow-disk", {"target": node, "sync": "1m"})
        others = [other for other in self.members if other != node]
        write = {"key": f"new{len(self.steps)}-$i", "via": self.rng.choice(others)}
        self.add("repeat", {"times": 3 * len(self.members), "steps": [{"write": write}]})
        self.last_value += 3 * len(self.members)
        self.add("wait", "2s")
        self.steps.append("heal")

    def background_load(self) -> None:
        self.has_background = True
        self.add("workload", "start")
        self.add("wait", {"operations": 40})
        self.rng.choice([self.outage, self.restart])()
        self.add("wait", {"operations": 40})
        self.add("workload", "stop")

    def inspection(self) -> None:
        self.add("wait", "converged")
        node = self.rng.choice(self.members)
        key = self.rng.choice(sorted(self.values))
        if len(self.members) == 3:
            self.add("read-local", {"key": key, "via": node, "returns": self.values[key]})
        if not self.is_subject:
            self.add("view", {"via": node, "returns": "all", "within": "30s"} if len(self.members) == 3 else node)

    def maintenance(self) -> None:
        node, other = self.rng.sample(self.members, 2)
        self.add("crash", other)
        self.operate([other])
        self.add("repair", node)
        self.add("heal", other)
        self.add("custom", {"name": "flush", "target": node})
        self.add("repair", other)
        key = self.rng.choice(sorted(self.values))
        self.add("read-local", {"key": key, "via": other, "returns": self.values[key]})

    def loss(self) -> None:
        """Ends the scenario with a fault that is never healed, and with steps on the nodes that remain."""
        node, other = self.rng.sample(self.members, 2)
        can_repair = self.has_operator or not self.is_subject
        if can_repair and self.rng.random() < 1 / 2:
            self.add("repair", self.rng.choice(self.members))

        losses: list[tuple[str, Section, list[str]]] = [
            ("crash", {"target": node}, [node]),
            ("partition", {"target": node}, [node]),
            ("partition", {"target": node, "shapes": self.rng.choice(["one-way", "clients"])}, [node]),
            ("partition", {"target": node, "from": other}, [node, other]),
        ]
        zone = [member for member in self.members if self.zones and self.zones[member] == self.zones[node]]
        if zone:
            losses += [("crash", {"target": zone}, zone)] * 2
            losses += [("partition", {"target": zone}, zone)] * (2 * len(zone) < len(self.members))
        kind, keys, absent = self.rng.choice(losses)
        self.add(kind, keys | {"for": "forever"})
        # The other nodes have to notice the loss, and may have to elect a leader.
        self.add("wait", "3s")

        remaining = [member for member in self.members if member not in absent]
        steps: list[Step] = [{"wait": "converged"}, {"wait": "recovered"}, {"wait": "2s"}]
        steps += [{"repair": self.rng.choice(remaining)}] * can_repair
        for step in self.rng.sample(steps, self.rng.randint(1, 3)):
            self.operate(absent)
            self.steps.append(step)
        if self.rng.random() < 1 / 3:
            self.has_background = True
            self.steps += [{"workload": "start"}, {"wait": {"operations": 40}}]

    def episodes(self) -> list[Callable[[], None]]:
        episodes = [self.outage, self.restart, self.partial_heal, self.partition, self.lost_disk, self.background_load, self.inspection]
        if not self.is_subject:
            episodes += [self.new_address, self.stalled_disk] + [self.churn] * 3 * (self.changes < CHANGES_MAX)
        return episodes + [self.zone_outage] * bool(self.zones) + [self.maintenance] * 2 * self.has_operator


def sections(seed: int, nodes_max: int, is_subject: bool, has_loss: bool = False) -> Section:
    rng = random.Random(f"scenarios {seed}")
    nodes = 3 if is_subject else min(rng.choice([3, 3, 4, 5, 6]), max(nodes_max, 3))
    scenario = Scenario(rng, nodes, is_subject)
    # The scorecard gives these seeds a store that only its operator repairs.
    scenario.has_operator = is_subject and seed % 4 == 0
    result: Section = {"phases": {"converge_within": "5m"}}
    if not is_subject:
        cluster: Section = {"nodes": nodes, "hints": rng.choice(["none", "coordinator"])}
        cluster |= {"sloppy": True} if has_loss and nodes > 3 and rng.random() < 1 / 3 else {}
        result |= {"campaign": f"scenarios-{seed}", "cluster": cluster, "expect": {"linearizable": "holds", "convergence": "holds"}}
    if rng.random() < 1 / 3:
        scenario.zones = {node: ZONES[position % len(ZONES)] for position, node in enumerate(scenario.members)}
        result["zones"] = {"names": ZONES} | ({} if is_subject else {"replication": 1})
    if rng.random() < 1 / 2:
        result["preload"] = {"keys": PRELOADED_KEYS}
        scenario.values[f"hearsay-{rng.randrange(PRELOADED_KEYS):07}"] = "preloaded"
    # A wipe has an effect only on a disk with data.
    scenario.add("repeat", {"times": 20, "steps": [{"write": "old$i"}]})
    scenario.last_value = 20

    scenario.check()
    for _ in range(rng.randint(1, 4)):
        rng.choice(scenario.episodes())()
        scenario.operate([])
    scenario.check()
    if has_loss:
        scenario.loss()

    load: Section = {"client_timeout": "30s"} if is_subject else {}
    if not is_subject and "sloppy" in cluster:
        # Otherwise a fallback replica could give a read another result than its step states.
        load |= {"read_primaries": "quorum", "write_primaries": "quorum"}
    load |= {"keys": 5, "clients": 3, "rate": 30} if scenario.has_background else {}
    return result | {"workload": {"register": load}, "steps": scenario.steps}


def failing_scenario(seed: int) -> Section:
    """Returns a scenario with a fault that is never healed, and a stale read before or after that fault."""
    rng = random.Random(f"failing scenarios {seed}")
    scenario = Scenario(rng, 3, is_subject=False)
    scenario.check()
    rng.choice([scenario.outage, scenario.restart, scenario.partition])()
    stale_read: list[Step] = [
        {"write": {"key": "z", "via": "n1", "level": "all"}},
        {"partition": {"target": "n1", "for": "forever"} if rng.random() < 1 / 2 else "n1"},
        {"write": {"key": "z", "via": "n2"}},
        {"read": {"key": "z", "via": "n1", "level": "one"}},
    ]
    scenario.steps += stale_read
    if stale_read[1] == {"partition": "n1"}:
        scenario.steps.append("heal")
        scenario.last_value += 2
        scenario.loss()
    return {
        "campaign": f"failing-scenarios-{seed}",
        "cluster": {"nodes": 3},
        "workload": {"register": {"keys": 5, "clients": 3, "rate": 30} if scenario.has_background else {}},
        "steps": scenario.steps,
        "expect": {"linearizable": "holds"},
    }


def own_node(seed: int, nodes_max: int) -> Section:
    return sections(seed, nodes_max, is_subject=False)


def simulated_subject(seed: int, nodes_max: int) -> Section:
    """Returns a scenario without `campaign` and `subject`, which the scorecard adds."""
    return sections(seed, nodes_max, is_subject=True)
