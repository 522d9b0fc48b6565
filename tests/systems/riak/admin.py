"""Changes Riak's ring through the console port of riak_node.erl."""

import json
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from typing import Any


def call(address: str, path: str) -> Any:
    """Returns the result of a console function, or None if it failed."""
    try:
        with urllib.request.urlopen(f"http://{address}:8097/{path}", timeout=5) as reply:
            return json.load(reply)
    except OSError as error:
        print(address, path, error.read() if isinstance(error, urllib.error.HTTPError) else error, file=sys.stderr)
        return None


def until(condition: Callable[[], object]) -> None:
    while not condition():
        time.sleep(0.3)


def members(address: str) -> dict[str, str]:
    ring = call(address, "ring") or {"members": {}}
    return {name.partition("@")[2]: status for name, status in ring["members"].items()}


def settled(addresses: list[str]) -> bool:
    return all(
        members(address) == dict.fromkeys(addresses, "valid") and (call(address, "ring") or {}).get("settled") for address in addresses
    )


def form(addresses: str) -> None:
    first, *others = nodes = addresses.split(",")
    until(lambda: call(first, "create-types"))
    for node in others:
        join(node, first)
    until(lambda: len(members(first)) == len(nodes))
    until(lambda: "joining" not in members(first).values() or call(first, "commit"))
    until(lambda: settled(nodes))


def join(address: str, others: str) -> None:
    until(lambda: len(members(address)) > 1 or any(call(address, f"join/{peer}") for peer in others.split(",")))
    until(lambda: len(members(address)) > 1)
    until(lambda: members(address).get(address) == "valid" or call(address, "commit"))


def leave(address: str, others: str) -> None:
    """Removes a member. A running node hands its data over, and then exits with status 0."""
    peers = others.split(",")
    running = bool(members(address))
    if not running:
        until(lambda: call(peers[0], f"down/{address}"))
    until(lambda: call(peers[0], f"{'leave' if running else 'force-remove'}/{address}"))
    until(lambda: call(peers[0], "commit"))
    until(lambda: settled(peers))


if __name__ == "__main__":
    commands: dict[str, Callable[..., None]] = {"form": form, "join": join, "leave": leave}
    commands[sys.argv[1]](*sys.argv[2:])
