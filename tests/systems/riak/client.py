"""A client program for Riak KV's HTTP API: registers, sets, counters and membership."""

import http.client
import json
import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

API_PORT, CONSOLE_PORT = 8098, 8097
# The replicas that must answer at each level, and how many of them must be primary.
LEVELS = {"one": (1, 0), "quorum": (2, 0), "all": (3, 0), "primary": (2, 2), "all-primary": (3, 3)}
REGISTERS = "siblings"
SYNC_ON_WRITE = sys.argv[1]

Request = dict[str, Any]
contexts: dict[tuple[int, str], str] = {}
output = threading.Lock()


class Failed(Exception):
    """The operation did not take effect and never will."""


class Indeterminate(Exception):
    """The operation may take effect. That includes a write that Riak refuses with status 503."""


class Corrupt(Exception):
    """Riak returned a value that no client wrote."""


@dataclass(frozen=True)
class Reply:
    status: int
    headers: http.client.HTTPMessage
    body: bytes


def send(request: Request, method: str, path: str, body: object = None, clock: str = "", port: int = API_PORT) -> Reply:
    headers = {"Content-Type": "application/json", "Accept": "multipart/mixed, */*;q=0.5"}
    if clock:
        headers["X-Riak-Vclock"] = clock
    connection = http.client.HTTPConnection(request["address"], port, timeout=5)
    error_type: type[Exception] = Failed
    try:
        connection.connect()
        if method != "GET":
            error_type = Indeterminate
        connection.request(method, path, None if body is None else json.dumps(body).encode(), headers)
        response = connection.getresponse()
        reply = Reply(response.status, response.headers, response.read())
    except (OSError, http.client.HTTPException) as error:
        raise error_type(repr(error)) from error
    finally:
        connection.close()
    absent = method == "GET" and reply.status == 404 and b"notfound" in reply.body.replace(b" ", b"")
    if reply.status > 300 and not absent:
        raise error_type(f"{reply.status} {reply.body[:200].decode(errors='replace').strip()}")
    return reply


def url(request: Request, bucket_type: str) -> str:
    replicas, primaries = LEVELS[request["level"]]
    kind = "datatypes" if bucket_type in ("set", "counter") else "keys"
    return (
        f"/types/{bucket_type}/buckets/hearsay/{kind}/{request['key']}?timeout=900&sync_on_write={SYNC_ON_WRITE}"
        f"&r={replicas}&w={replicas}&dw={replicas}&pr={primaries}&pw={primaries}"
    )


def parse(stored: bytes | str) -> Any:
    try:
        return json.loads(stored)
    except ValueError as error:
        raise Corrupt(repr(stored)) from error


def fetch(request: Request, bucket_type: str) -> tuple[list[Any], str]:
    """Returns the siblings of a key without the tombstones, and their causal context."""
    reply = send(request, "GET", url(request, bucket_type))
    bodies = [] if reply.status == 404 else [reply.body]
    if reply.status == 300:
        parts = reply.body.split(f"\r\n--{reply.headers.get_boundary()}".encode())[1:-1]
        bodies = [part.partition(b"\r\n\r\n")[2] for part in parts]
    return [parse(body) for body in bodies if body], reply.headers.get("X-Riak-Vclock", "")


def one_or_many(values: list[Any]) -> object:
    distinct = sorted(set(values))
    return distinct if len(distinct) > 1 else next(iter(distinct), None)


def register(request: Request) -> object:
    session = (request.get("client", 0), request["key"])
    if request["op"] == "read-local":
        replicas = json.loads(send(request, "GET", f"/local/{REGISTERS}/{request['key']}", port=CONSOLE_PORT).body)
        if not replicas:
            return "not-a-replica"
        return one_or_many([parse(value) for values in replicas for value in values if value])
    if request["op"] == "read":
        values, contexts[session] = fetch(request, REGISTERS)
        return one_or_many(values)
    if request["op"] not in ("write", "delete"):
        raise Failed("unsupported operation")
    clock = contexts.get(session, "")
    if request["op"] == "write":
        send(request, "PUT", url(request, REGISTERS), request["value"], clock)
    elif clock:
        send(request, "DELETE", url(request, REGISTERS), clock=clock)
    else:
        raise Failed("no version to delete")
    return None


def crdt_set(request: Request) -> object:
    path, element = url(request, "set"), json.dumps(request.get("value"))
    if request["op"] == "add":
        send(request, "POST", path, {"add": element})
        return None
    state = parse(send(request, "GET", path).body)
    if request["op"] == "read":
        return [parse(value) for value in state.get("value", [])]
    if element not in state.get("value", []):
        raise Failed("these replicas lack the element")
    send(request, "POST", path, {"remove": element, "context": state["context"]})
    return None


def counter(request: Request) -> object:
    if request["op"] == "read":
        return parse(send(request, "GET", url(request, "counter")).body).get("value", 0)
    send(request, "POST", url(request, "counter"), {"increment": request["value"]})
    return None


def membership(request: Request) -> object:
    return [name.partition("@")[2] for name in json.loads(send(request, "GET", "/alive", port=CONSOLE_PORT).body)]


HANDLERS = {
    "register": register,
    "set": crdt_set,
    "counter": counter,
    "membership": membership,
}


def answer(request: Request) -> None:
    response: dict[str, object]
    try:
        response = {"ok": HANDLERS[request["data"]](request)}
    except Failed as error:
        response = {"fail": str(error)}
    except Corrupt as error:
        response = {"corrupt": str(error)}
    except (Indeterminate, KeyError, ValueError) as error:
        response = {"unknown": repr(error)}
    with output:
        print(json.dumps({"id": request["id"], **response}), flush=True)


if __name__ == "__main__":
    workers = ThreadPoolExecutor(128)
    for line in sys.stdin:
        workers.submit(answer, json.loads(line))
    # A normal exit would wait for the workers that are blocked on an unreachable node.
    os._exit(0)
