"""Sequential implementations of the data types. Each applies one operation to a state, which stays small."""

import dataclasses
import random
from collections.abc import Callable
from typing import Any

type State = dict[Any, Any]


@dataclasses.dataclass
class Turn:
    """The inputs from which a system derives one operation."""

    random: random.Random
    position: int
    count: int
    client: int
    process: int

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def key(self, active: int, operations: int) -> int:
        """Returns one of `active` keys, which are replaced after that many `operations`."""
        return self.position // operations * active + self.random.randrange(active)

    @property
    def value(self) -> int:
        """A positive number that no other operation has."""
        return self.position + 1


@dataclasses.dataclass
class Call:
    """A request and its response. A string is written to the history as it is."""

    function: str
    argument: object
    result: object
    succeeded: bool = True
    key: object = None


type System = Callable[[State, Turn], Call]


def update(function: str, argument: object, succeeded: bool = True, key: object = None) -> Call:
    return Call(function, argument, argument, succeeded, key)


def register(keys: int) -> System:
    def apply(state: State, turn: Turn) -> Call:
        key = turn.random.randrange(keys)
        if turn.chance(0.5):
            return Call("read", [key, None], [key, state.get(key)])
        state[key] = turn.value
        return update("write", [key, turn.value])

    return apply


def lagging_register(state: State, turn: Turn) -> Call:
    """Each client reads a snapshot that has its own writes, but may lack the last 100 operations of the others."""
    key = turn.random.randrange(20)
    versions = state.setdefault(key, [])
    snapshot = max(state.get(("client", turn.client), 0), turn.value - turn.random.randrange(100))
    is_read = turn.chance(0.8)
    state["client", turn.client] = snapshot if is_read else turn.value
    if is_read:
        return Call("read", [key, None], [key, next((value for value in reversed(versions) if value <= snapshot), None)])
    state[key] = [*versions[-100:], turn.value]
    return update("write", [key, turn.value])


def cas(choose_key: Callable[[Turn], int]) -> System:
    def apply(state: State, turn: Turn) -> Call:
        key = choose_key(turn)
        if turn.chance(0.4):
            return Call("read", [key, None], [key, state.get(key)])
        value = turn.random.randrange(5)
        if turn.chance(0.5):
            state[key] = value
            return update("write", [key, value])
        expected = turn.random.randrange(5)
        succeeded = state.get(key) == expected
        if succeeded:
            state[key] = value
        return update("cas", [key, [expected, value]], succeeded)

    return apply


def grow_only_set(insert: str) -> System:
    def apply(state: State, turn: Turn) -> Call:
        elements = state.setdefault(0, [])
        if turn.value % (turn.count // 20) == 0:
            return Call("read", None, list(elements))
        elements.append(turn.value)
        return update(insert, turn.value)

    return apply


def set_with_removals(state: State, turn: Turn) -> Call:
    key = turn.key(5, 300)
    elements = state.setdefault(key, [])
    if turn.chance(0.4):
        return Call("read", None, list(elements), key=key)
    if elements and turn.chance(0.3):
        return update("remove", [elements.pop(0)], key=key)
    elements.append(turn.value)
    return update("add", turn.value, key=key)


def counter(state: State, turn: Turn) -> Call:
    if turn.chance(0.3):
        return Call("read", None, state.get(0, 0))
    amount = turn.random.randrange(1, 5)
    state[0] = state.get(0, 0) + amount
    return update("add", amount)


def sequence(function: str) -> System:
    def apply(state: State, turn: Turn) -> Call:
        state[0] = state.get(0, 0) + 1
        return Call(function, None, state[0])

    return apply


def container(insert: str, remove: str, choose: Callable[[list[int]], int]) -> System:
    def apply(state: State, turn: Turn) -> Call:
        items = state.setdefault(0, [])
        if turn.position < turn.count - 400 and len(items) < 100 and turn.chance(0.55):
            items.append(turn.random.randrange(1000) * 10**8 + turn.value)
            return update(insert, items[-1])
        if not items:
            return update(remove, None, succeeded=False)
        return Call(remove, None, items.pop(choose(items)))

    return apply


def bank(state: State, turn: Turn) -> Call:
    balances = state.setdefault(0, dict.fromkeys(range(10), 10))
    if turn.chance(0.5):
        return Call("read", None, dict(balances))
    source, target = turn.random.sample(range(10), 2)
    succeeded = balances[source] > 0
    balances[source] -= succeeded
    balances[target] += succeeded
    return update("transfer", {":from": source, ":to": target, ":amount": 1}, succeeded)


def transaction(write: str) -> System:
    def apply(state: State, turn: Turn) -> Call:
        asked: list[object] = []
        answered: list[object] = []
        for step in range(turn.random.randrange(1, 5)):
            key = turn.position // 25 + turn.random.randrange(10)
            value = 4 * turn.value + step
            if turn.chance(0.5):
                asked.append([":r", key, None])
                answered.append([":r", key, state.get(key)])
            else:
                state[key] = [*state.get(key, []), value] if write == ":append" else value
                asked.append([write, key, value])
                answered.append([write, key, value])
        return Call("txn", asked, answered)

    return apply


def long_fork(state: State, turn: Turn) -> Call:
    group = range(turn.position // 400 * 10, turn.position // 400 * 10 + 10)
    if turn.position % 40 == 0:
        key = turn.position // 40
        state[key] = 1
        return update("txn", [[":w", key, 1]])
    return Call("txn", [[":r", key, None] for key in group], [[":r", key, state.get(key)] for key in group])


def adya_g2(state: State, turn: Turn) -> Call:
    key = turn.position // 200 * 100 + turn.position % 100
    is_first = turn.position % 200 < 100
    succeeded = key not in state
    state[key] = True
    return update("insert", [key, [turn.value, None] if is_first else [None, turn.value]], succeeded)


def lock(permits: int, is_reentrant: bool = False, has_tokens: bool = False) -> System:
    def apply(state: State, turn: Turn) -> Call:
        holders = state.setdefault(0, [])
        argument = {":client": f'"c{turn.client}"'}
        is_holder = turn.client in holders
        if is_holder and not (is_reentrant and len(holders) == 1 and turn.chance(0.3)):
            holders.remove(turn.client)
            return update("release", argument)
        if len(holders) >= permits and not is_holder:
            return update("acquire", argument, succeeded=False)
        holders.append(turn.client)
        state["token"] = state.get("token", 0) + 1
        return Call("acquire", argument, argument | {":fence": state["token"]} if has_tokens else argument)

    return apply


def election(state: State, turn: Turn) -> Call:
    if not state or turn.chance(0.05):
        state["term"] = state.get("term", 0) + 1
        state["leader"] = f'"n{turn.random.randrange(5)}"'
    return Call("inspect", None, [state["leader"], state["term"]])


def kafka(state: State, turn: Turn) -> Call:
    key = turn.key(5, 500)
    messages = state.setdefault(key, [])
    if turn.chance(0.5):
        messages.append([len(messages), turn.value])
        return Call("send", [[":send", key, turn.value]], [[":send", key, messages[-1]]])
    start = state.get((turn.process, key), 0)
    state[turn.process, key] = len(messages)
    return Call("poll", [[":poll"]], [[":poll", {key: messages[start:]}]])


def watch(state: State, turn: Turn) -> Call:
    key = turn.key(5, 500)
    values = state.setdefault(key, [])
    if turn.chance(0.5):
        values.append(turn.value)
        return update("write", turn.value, key=key)
    start = state.get((turn.process, key), 0)
    state[turn.process, key] = len(values)
    return Call("watch", None, values[start:], key=key)


def scans(state: State, turn: Turn) -> Call:
    if turn.chance(0.3):
        return Call("scan", 5, [[key, state[key]] for key in sorted(state)[:5]], key='"k"')
    key = f'"k{turn.random.randrange(10)}"'
    state[key] = turn.value
    return update("write", turn.value, key=key)


def echo(state: State, turn: Turn) -> Call:
    previous = state.get(0, 0)
    state[0] = turn.value
    return Call("echo", turn.value, previous + 1)


SESSION_MODELS = "causal causal-convergence causal-memory pram monotonic-reads monotonic-writes read-your-writes writes-follow-reads"
REGISTER_MODELS = f"linearizable sequential regular safe two-atomic monotonic-quorum-reads staleness {SESSION_MODELS}"
ISOLATION_LEVELS = (
    "read-uncommitted read-committed session-read-committed read-atomic session-read-atomic transactional-causal consistent-view "
    "parallel-snapshot-isolation prefix-consistency snapshot-isolation strong-session-snapshot-isolation strong-snapshot-isolation "
    "serializable strong-session-serializable strict-serializable"
)

# Each system, with the models that it satisfies.
SYSTEMS: dict[str, tuple[System, str]] = {
    "register": (register(100), REGISTER_MODELS),
    "one-register": (register(1), REGISTER_MODELS),
    "lagging-register": (lagging_register, f"sequential {SESSION_MODELS}"),
    "cas": (cas(lambda turn: turn.key(5, 300)), "linearizable sequential"),
    "one-cas": (cas(lambda turn: 0), "linearizable"),
    "set": (grow_only_set("add"), "set set-full eventual"),
    "comments": (grow_only_set("write"), "comments"),
    "removals": (set_with_removals, "removals"),
    "counter": (counter, "counter"),
    "unique-ids": (sequence("generate"), "unique-ids"),
    "revisions": (sequence("revision"), "monotonic-revisions"),
    "queue": (container("enqueue", "dequeue", lambda items: 0), "queue total-queue"),
    "stack": (container("push", "pop", lambda items: -1), "stack"),
    "priority-queue": (container("insert", "delete-min", lambda items: items.index(min(items))), "priority-queue"),
    "bank": (bank, "bank bank-transfers"),
    "list-append": (transaction(":append"), ISOLATION_LEVELS),
    "rw-register": (transaction(":w"), ISOLATION_LEVELS),
    "long-fork": (long_fork, "long-fork"),
    "adya-g2": (adya_g2, "adya-g2"),
    "mutex": (lock(1), "mutex"),
    "reentrant-mutex": (lock(1, is_reentrant=True), "reentrant-mutex"),
    "fenced-lock": (lock(1, has_tokens=True), "fenced-lock"),
    "semaphore": (lock(3), "semaphore"),
    "election": (election, "leader-election"),
    "kafka": (kafka, "log"),
    "watch": (watch, "watch"),
    "scans": (scans, "scans"),
    "echo": (echo, "echo"),
}
