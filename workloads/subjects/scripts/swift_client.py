"""The client and the setup command of the `swift` subject.

    swift_client.py client ADDRESS,ADDRESS...
    swift_client.py create-container ADDRESS,ADDRESS...

A register is one object. Operations go to the node's proxy, except that `read-local` asks the node's
object server.
"""

import functools
import json
import sys
from urllib.parse import quote

import swift_ring
from hearsay import Indeterminate, Request, Unsupported, serve
from http_request import ERRORS, Response, send
from stored_values import parse_stored

ACCOUNT = "/hearsay"
CONTAINER = f"{ACCOUNT}/registers"


def proxy(address: str, method: str, path: str, headers: dict[str, str] | None = None, body: bytes = b"") -> Response:
    return send(f"{address}:{swift_ring.PORTS['proxy']}", method, quote(f"/v1{path}"), headers or {}, body)


def replica_addresses(path: str, addresses: list[str]) -> list[str]:
    partition = swift_ring.partition_of(path, len(addresses))
    return [addresses[index] for index in swift_ring.replicas(partition, len(addresses))]


def get_replica(server: str, address: str, path: str, addresses: list[str]) -> Response:
    """Reads from the account, container or object server of one node."""
    target = f"/{swift_ring.DEVICE}/{swift_ring.partition_of(path, len(addresses))}{path}"
    return send(f"{address}:{swift_ring.PORTS[server]}", "GET", quote(target), {})


def stored_value(response: Response) -> int | str | None:
    """Returns the value of an object. Raises `Corrupt` for status 200 with any other body, even an empty one."""
    return None if response.status == 404 else parse_stored(response.require(200).body)


def handle(addresses: list[str], request: Request) -> object:
    address, path = request.address, f"{CONTAINER}/{request.key}"
    match request.data, request.op:
        case "register", "read":
            return stored_value(proxy(address, "GET", path, {"X-Newest": "true"} if request.level == "newest" else {}))
        case "register", "read-local":
            if address not in replica_addresses(path, addresses):
                return "not-a-replica"
            return stored_value(get_replica("object", address, path, addresses))
        case "register", "write":
            # Status 202 means that a replica has a newer version. Other replicas may have stored this one.
            proxy(address, "PUT", path, body=json.dumps(request.value).encode()).require(201)
        case "register", "delete":
            if proxy(address, "DELETE", path).require(204, 404).status == 404:
                # A proxy that cannot look up the container gives the same response, but writes nothing.
                raise Indeterminate("status 404: the replicas may have stored a tombstone for an absent object")
        case _:
            raise Unsupported(request)
    return None


def create_container(addresses: list[str]) -> None:
    """Creates the account and the container, and fails until all replicas have them. It is safe to run this again."""
    for server, path in (("account", ACCOUNT), ("container", CONTAINER)):
        proxy(addresses[0], "PUT", path).require(201, 202)
        for address in replica_addresses(path, addresses):
            get_replica(server, address, path, addresses).require(200, 204)


def main() -> None:
    try:
        match sys.argv[1:]:
            case ["client", addresses]:
                serve(functools.partial(handle, addresses.split(",")), errors=ERRORS)
            case ["create-container", addresses]:
                create_container(addresses.split(","))
            case _:
                sys.exit(__doc__)
    except ERRORS as error:
        sys.exit(f"error: {sys.argv[1]} failed: {error}")


if __name__ == "__main__":
    main()
