"""The client and the setup commands of the `openldap` subject.

    openldap.py client entry|attribute
    openldap.py create-entries COUNT ADDRESS,ADDRESS...
    openldap.py check-replication ADDRESS,ADDRESS...

A register is the attribute `value` of the entry `key=KEY,cn=hearsay`. The argument of `client` selects
whether a delete removes that entry or only the attribute. A set has one entry per element, and is
read by a search for the attribute `set`. The password is for throwaway test clusters.
"""

# The type stubs of ldap3 leave some methods unannotated.
# mypy: allow-untyped-calls

import functools
import json
import select
import sys
import threading
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Literal
from urllib.parse import quote

import ldap3
from hearsay import Corrupt, Failed, Indeterminate, Request, Unsupported, serve
from ldap3.core.exceptions import LDAPException
from ldap3.core.results import (
    RESULT_ENTRY_ALREADY_EXISTS,
    RESULT_NO_SUCH_OBJECT,
    RESULT_SUCCESS,
)
from stored_values import element_name, parse_stored

SUFFIX = "cn=hearsay"
ADMIN, PASSWORD = f"cn=admin,{SUFFIX}", "hearsay"
TIMEOUT_SECONDS = 10
WRITE_ATTEMPTS = 3


class Directory:
    """A connection to one node. It never reconnects or sends a request twice."""

    def __init__(self, address: str) -> None:
        """Connects and authenticates, or raises `Failed`."""
        server = ldap3.Server(address, get_info=ldap3.NONE, connect_timeout=TIMEOUT_SECONDS)
        self.connection = ldap3.Connection(
            server, ADMIN, PASSWORD, auto_referrals=False, check_names=False, receive_timeout=TIMEOUT_SECONDS
        )
        try:
            self.connection.bind()
            self.succeeded()
        except (Indeterminate, LDAPException, OSError) as error:
            self.close()
            raise Failed(f"not-sent: cannot connect to {address}: {error}") from error

    def close(self) -> None:
        if self.connection.socket:
            with suppress(OSError):
                self.connection.socket.close()

    def was_closed(self) -> bool:
        """Returns whether the server has closed this idle connection, which receives nothing otherwise."""
        poll = select.poll()
        poll.register(self.connection.socket, select.POLLIN)
        return bool(poll.poll(0))

    def succeeded(self, refusal: int | None = None) -> bool:
        """Returns whether the last request succeeded. Any error other than `refusal` raises an exception."""
        result = self.connection.result
        # The field `dn` is the closest ancestor that exists. Without one, the node has no data yet.
        if result["result"] == RESULT_NO_SUCH_OBJECT and not result["dn"]:
            raise Failed(f"the node does not have the entry {SUFFIX}")
        if result["result"] not in (RESULT_SUCCESS, refusal):
            raise Indeterminate(f"{result['description']} ({result['result']}): {result['message']}")
        return bool(result["result"] == RESULT_SUCCESS)

    def search(self, base: str, scope: Literal["BASE", "LEVEL"], condition: str = "(objectClass=*)") -> list[list[bytes]]:
        """Returns the values of each matching entry."""
        self.connection.search(base, condition, scope, attributes=["value"])
        if not self.succeeded(RESULT_NO_SUCH_OBJECT):
            return []
        return [entry["raw_attributes"].get("value") or [] for entry in self.connection.response or []]

    def live_providers(self) -> int:
        """Returns the number of providers that currently stream their changes to this node."""
        self.connection.search("cn=Monitor", "(objectClass=olmSyncReplInstance)", attributes=["olmSRConnection", "olmSRSyncPhase"])
        self.succeeded()
        consumers = [entry["raw_attributes"] for entry in self.connection.response or []]
        return sum(any(consumer["olmSRConnection"]) and consumer["olmSRSyncPhase"] == [b"Persist"] for consumer in consumers)

    def add(self, name: str, attributes: dict[str, bytes]) -> bool:
        """Adds an entry. Returns false if it exists."""
        self.connection.add(name, "item", attributes)
        return self.succeeded(RESULT_ENTRY_ALREADY_EXISTS)

    def replace(self, name: str, values: list[bytes]) -> bool:
        """Replaces the values of an entry. Returns false if it does not exist."""
        self.connection.modify(name, {"value": [(ldap3.MODIFY_REPLACE, values)]})
        return self.succeeded(RESULT_NO_SUCH_OBJECT)

    def delete(self, name: str) -> bool:
        """Deletes an entry. Returns false if it does not exist."""
        self.connection.delete(name)
        return self.succeeded(RESULT_NO_SUCH_OBJECT)


class Pool:
    """The idle connections to each node."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.idle: defaultdict[str, list[Directory]] = defaultdict(list)

    def take(self, address: str) -> Directory:
        with self.lock:
            while self.idle[address]:
                directory = self.idle[address].pop()
                if not directory.was_closed():
                    return directory
                directory.close()
        return Directory(address)

    def put_back(self, address: str, directory: Directory) -> None:
        with self.lock:
            self.idle[address].append(directory)

    @contextmanager
    def connect(self, address: str) -> Iterator[Directory]:
        """Lends a connection to one thread."""
        directory = self.take(address)
        try:
            yield directory
        except (Corrupt, Failed, Indeterminate):
            # The server has sent a complete response.
            self.put_back(address, directory)
            raise
        except Exception:
            # If the node has lost power, its other connections are broken too.
            with self.lock:
                for broken in [directory, *self.idle.pop(address, [])]:
                    broken.close()
            raise
        self.put_back(address, directory)


def escape(key: str) -> str:
    """Encodes the characters that have a meaning in a distinguished name or a filter."""
    return quote(key, safe="")


def register_entry(key: str) -> str:
    return f"key={escape(key)},{SUFFIX}"


def element_entry(key: str, element: int | str) -> str:
    return f"key={escape(key)}/{element_name(element)},{SUFFIX}"


def only_value(values: list[bytes]) -> int | str:
    """Parses the values of an entry that must have exactly one."""
    if len(values) != 1:
        raise Corrupt(values)
    return parse_stored(values[0])


def write(directory: Directory, name: str, value: bytes) -> None:
    """Modifies or adds an entry. LDAP has no request that does both."""
    for _ in range(WRITE_ATTEMPTS):
        if directory.replace(name, [value]) or directory.add(name, {"value": value}):
            return
    raise Failed("other clients kept adding and deleting the entry")


def execute(directory: Directory, delete: str, request: Request) -> object:
    register, value = register_entry(request.key), json.dumps(request.value).encode()
    match request.data, request.op:
        case "register", "read" | "read-local":
            entries = directory.search(register, "BASE")
            return only_value(entries[0]) if entries and entries[0] else None
        case "register", "write":
            write(directory, register, value)
        case "register", "delete":
            # OpenLDAP keeps no tombstone, so the request has no effect on a node that lacks the entry.
            if not (directory.delete(register) if delete == "entry" else directory.replace(register, [])):
                raise Failed("the node does not have the entry")
        case "set", "read":
            return [only_value(values) for values in directory.search(SUFFIX, "LEVEL", f"(set={escape(request.key)})")]
        case "set", "add":
            directory.add(element_entry(request.key, request.value), {"set": escape(request.key).encode(), "value": value})
        case "set", "remove":
            if not directory.delete(element_entry(request.key, request.value)):
                raise Failed("the node does not have the element")
        case _:
            raise Unsupported(request)
    return None


def handle(pool: Pool, delete: str, request: Request) -> object:
    with pool.connect(request.address) as directory:
        return execute(directory, delete, request)


def create_entries(count: int, addresses: list[str]) -> None:
    """Creates the suffix and empty registers, and fails until all nodes have them. It is safe to run this again."""
    first, *others = (Directory(address) for address in addresses)
    first.add(SUFFIX, {})
    if len(first.search(SUFFIX, "LEVEL")) < count:
        for number in range(count):
            first.add(register_entry(f"k{number}"), {})
    for directory in others:
        if len(directory.search(SUFFIX, "LEVEL")) < count:
            raise Failed("a node has not received all entries")


def check_replication(addresses: list[str]) -> None:
    """Fails until every node replicates from every other. A node that connects later would merge its data differently."""
    for address in addresses:
        if Directory(address).live_providers() < len(addresses) - 1:
            raise Failed(f"{address} does not replicate from all other nodes yet")


def main() -> None:
    try:
        match sys.argv[1:]:
            case ["client", "entry" | "attribute" as delete]:
                serve(functools.partial(handle, Pool(), delete), errors=(LDAPException,))
            case ["create-entries", count, addresses] if count.isdecimal():
                create_entries(int(count), addresses.split(","))
            case ["check-replication", addresses]:
                check_replication(addresses.split(","))
            case _:
                sys.exit(__doc__)
    except (Failed, Indeterminate, LDAPException, OSError) as error:
        sys.exit(f"error: {sys.argv[1]} failed: {error}")


if __name__ == "__main__":
    main()
