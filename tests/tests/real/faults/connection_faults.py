"""A counter server, its client program, and a script that observes the faults from a shell."""

import json
import socket
import socketserver
import subprocess
import sys
import time
import uuid

PORT = 7000
additions: list[tuple[str, str, int]] = []


class Server(socketserver.ThreadingTCPServer):
    # A server on `[::]` has its connections in another table of the kernel.
    address_family = socket.AF_INET6 if socket.has_dualstack_ipv6() else socket.AF_INET


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        for line in self.rfile:
            request, key, amount = line.decode().split()
            additions.append((request, key, int(amount)))
            counted = set(additions) if sys.argv[2] == "idempotent" else list(additions)
            self.wfile.write(b"%d\n" % sum(amount for _, other, amount in counted if other == key))


def connect(timeout: float = 60) -> socket.socket:
    return socket.create_connection(("n1", PORT), timeout)


def add(connection: socket.socket, key: str, amount: int, request: str = "-") -> int:
    connection.sendall(f"{request} {key} {amount}\n".encode())
    return int(connection.recv(100))


def retry(key: str, amount: int) -> dict[str, object]:
    request = uuid.uuid4().hex
    for attempt in range(8):
        try:
            with connect(0.05 * 2**attempt) as connection:
                return {"ok": add(connection, key, amount, request)}
        except OSError:
            pass
    return {"unknown": "no reply"}


def fault(arguments: str) -> None:
    subprocess.run(["hearsay", "fault", *arguments.split()], check=True)


def expect_reset(connection: socket.socket) -> None:
    try:
        data = connection.recv(100)
    except ConnectionResetError:
        return
    raise AssertionError(f"received {data!r} instead of a reset")


def observe() -> None:
    fault("links n1 between=clients latency=1ms")
    pooled = connect()
    assert add(pooled, "k", 0) == 0

    fault("connection-reset n1 replies=100%")
    expect_reset(pooled)
    # The faults share their routes, which must outlast the first of them.
    fault("heal f1")
    fresh = connect()
    fresh.sendall(b"- k 1\n")
    expect_reset(fresh)
    fault("heal")

    pooled, idle = connect(), connect()
    assert add(pooled, "k", 0) == 1
    fault("lost-replies replies=100%")
    silent = [pooled, connect()]
    for connection in silent:
        connection.sendall(b"- k 1\n")
    await_unacknowledged_replies(len(silent))
    fault("heal")
    for connection in silent:
        expect_reset(connection)
    assert add(idle, "k", 0) == 3


def await_unacknowledged_replies(count: int) -> None:
    """Waits until the server retransmits on this many connections."""
    pid = json.loads(subprocess.check_output(["hearsay", "fault", "list", "--json"]))["nodes"][0]["pid"]
    for _ in range(6000):
        with open(f"/proc/{pid}/net/tcp{'6' if Server.address_family == socket.AF_INET6 else ''}") as table:
            if sum(int(row.split()[6], 16) > 0 for row in list(table)[1:]) == count:
                return
        time.sleep(0.01)
    raise AssertionError("the server did not retransmit its replies")


if sys.argv[1] == "serve":
    Server(("", PORT), Handler).serve_forever()
elif sys.argv[1] == "observe":
    observe()
else:
    for operation in map(json.loads, sys.stdin):
        print(json.dumps(retry(operation["key"], operation.get("value") or 0)), flush=True)
