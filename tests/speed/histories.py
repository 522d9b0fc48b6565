"""Prints a Jepsen history of one of the systems in systems.py.

Each operation takes effect at one instant. With --rollback, the system once returns to the state that it had 200 operations
earlier, in the middle of the history. That usually violates its models.
"""

import argparse
import copy
import heapq
import random
import sys
from collections.abc import Iterator

from systems import SYSTEMS, State, Turn

ROLLBACK_OPERATIONS = 200


def edn(value: object) -> str:
    if isinstance(value, list):
        return "[" + " ".join(map(edn, value)) + "]"
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key} {edn(item)}" for key, item in value.items()) + "}"
    return "nil" if value is None else str(value)


def schedule(generator: random.Random, operations: int, clients: int) -> list[tuple[float, int, int, int]]:
    """Returns the instant, the start, the end and the client of each operation, in the order of the instants."""
    idle = sorted((generator.randrange(1000), client) for client in range(clients))
    spans = []
    for _ in range(operations):
        start, client = heapq.heappop(idle)
        end = start + int(generator.expovariate(1e-6)) + 1000
        spans.append((generator.uniform(start, end), start, end, client))
        heapq.heappush(idle, (end + generator.randrange(200, 20_000), client))
    return sorted(spans)


def events(arguments: argparse.Namespace) -> Iterator[tuple[int, str]]:
    """Yields the time and the other fields of each event."""
    generator = random.Random(arguments.seed)
    system, _ = SYSTEMS[arguments.system]
    processes = list(range(arguments.clients))
    state: State = {}
    earlier: State = {}
    middle = arguments.operations // 2 + ROLLBACK_OPERATIONS * 3 // 4

    for position, (_, start, end, client) in enumerate(schedule(generator, arguments.operations, arguments.clients)):
        if position == middle - ROLLBACK_OPERATIONS:
            earlier = copy.deepcopy(state)
        if position == middle and arguments.rollback:
            state = earlier

        call = system(state, Turn(generator, position, arguments.operations, client, processes[client]))
        fields = f":process {processes[client]}, :f :{call.function}" + ("" if call.key is None else f", :key {call.key}")
        outcome = "ok" if call.succeeded else "fail"
        if call.function != "read" and generator.random() < arguments.indeterminate:
            outcome = "info"
            processes[client] += arguments.clients
        yield start, f":type :invoke, {fields}, :value {edn(call.argument)}"
        yield end, f":type :{outcome}, {fields}, :value {edn(call.result if outcome == 'ok' else call.argument)}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("system", choices=SYSTEMS)
    parser.add_argument("operations", type=int)
    parser.add_argument("--clients", type=int, default=20)
    parser.add_argument("--indeterminate", type=float, default=0.01, help="the share of changes whose outcome is unknown")
    parser.add_argument("--rollback", action="store_true")
    parser.add_argument("--seed", type=int, default=1)
    for index, (time, fields) in enumerate(sorted(events(parser.parse_args()), key=lambda event: event[0])):
        sys.stdout.write(f"{{:index {index}, :time {time}, {fields}}}\n")


if __name__ == "__main__":
    main()
