"""The client of the `cassandra` subject.

    cassandra_client.py DATA_DIRECTORY client|server [SCHEMA_FILE]

The first argument is the data directory of one node, and the second is the source of the timestamps. A request with a
statement runs that statement on the user's tables.

A register is a row. The keys with the same text before a `/` share a partition, so the scan of a group
reads one partition, and a range delete is a range tombstone. A set is a partition with a row for each element.
"""

import json
import logging
import sys
import time
from pathlib import Path
from typing import Any

from cassandra import ConsistencyLevel, DriverException, Unavailable  # type: ignore[import-untyped]
from cassandra.cluster import NoHostAvailable  # type: ignore[import-untyped]
from cassandra.connection import ConnectionException  # type: ignore[import-untyped]
from cassandra.metadata import Murmur3Token  # type: ignore[import-untyped]
from cassandra.protocol import ErrorMessage  # type: ignore[import-untyped]
from cassandra_sessions import NODE_LOCAL, Sessions
from cassandra_tables import (
    is_conditional,
    keyspace_name,
    parameter,
    read_schema,
    values_of,
)
from hearsay import Failed, Request, Unsupported, serve
from stored_values import parse_stored

ERRORS = (ConnectionException, DriverException, ErrorMessage, NoHostAvailable)
# The level at which a lightweight transaction commits.
COMMIT_LEVELS = {ConsistencyLevel.SERIAL: ConsistencyLevel.QUORUM, ConsistencyLevel.LOCAL_SERIAL: ConsistencyLevel.LOCAL_QUORUM}
TIMEOUT_SECONDS = 1.5
RING_LIFE_SECONDS = 1.0
PAGE_ROWS = 5_000
# This character sorts after every character of a key.
AFTER_KEYS = "~"


def level_of(request: Request) -> int:
    level: int | None = ConsistencyLevel.name_to_value.get(request.level.upper().replace("-", "_"))
    if level is None:
        raise Failed(f"unknown level `{request.level}`")
    return level


def partition_of(key: str) -> str:
    return key.partition("/")[0]


class Client:
    def __init__(self, disks: Path, has_timestamps: bool, keyspace: str | None) -> None:
        self._disks = disks
        self._sessions = Sessions(TIMEOUT_SECONDS, has_timestamps, keyspace)
        # For each node, the time at which it was asked for the ring of its data center, and the result.
        self._rings: dict[str, tuple[float, list[tuple[int, bool]], int]] = {}

    def handle(self, request: Request) -> object:
        if request.statement:
            return self._run_statement(request)
        row = (partition_of(request.key), request.key)
        stored = json.dumps(request.value)
        match request.data, request.op:
            case "register", "read":
                return self._read(request.address, row, level_of(request))
            case "register", "read-local":
                is_replica = self._is_replica(request.address, row[0].encode())
                return self._read(request.address, row, NODE_LOCAL) if is_replica else "not-a-replica"
            case "register", "scan":
                return self._scan(request)
            case "register", "write":
                self._change_row(request, "UPDATE hearsay.registers SET value = %s WHERE part = %s AND key = %s", (stored, *row))
            case "register", "delete":
                self._change_row(request, "DELETE FROM hearsay.registers WHERE part = %s AND key = %s", row)
            case "register", "delete-range" if partition_of(request.value) == row[0]:
                self._change(request, "DELETE FROM hearsay.registers WHERE part = %s AND key >= %s AND key <= %s", (*row, request.value))
            case "register", "cas":
                expected, new = map(json.dumps, request.value)
                query = "UPDATE hearsay.registers SET value = %s WHERE part = %s AND key = %s IF value = %s"
                self._transact(request, query, (new, *row, expected))
            case "set", "read":
                query = "SELECT element FROM hearsay.sets WHERE key = %s"
                rows = self._sessions.execute(request.address, query, (request.key,), consistency_level=level_of(request))
                return [parse_stored(row.element.encode()) for row in rows]
            case "set", "add":
                self._change(request, "INSERT INTO hearsay.sets (key, element) VALUES (%s, %s)", (request.key, stored))
            case "set", "remove":
                self._change(request, "DELETE FROM hearsay.sets WHERE key = %s AND element = %s", (request.key, stored))
            case "cluster", "pending":
                return self._pending_work(request)
            case _:
                raise Unsupported(request)
        return None

    def _run_statement(self, request: Request) -> object:
        prepared = self._sessions.prepare(request.address, request.statement)
        try:
            statement = prepared.bind([parameter(request, column.name, column.type) for column in prepared.column_metadata])
        except TypeError as error:
            raise Failed(f"not-sent: {error}") from error

        if request.op in ("read", "read-local"):
            if request.op == "read-local" and not self._is_replica(request.address, statement.routing_key):
                return "not-a-replica"
            level = NODE_LOCAL if request.op == "read-local" else level_of(request)
            values = values_of(self._sessions.execute(request.address, statement, consistency_level=level))
            if request.data == "register" and len(values) > 1:
                raise Failed(f"the statement `register.read` returned {len(values)} values; add `LIMIT 1`")
            if request.data == "counter":
                return sum(map(int, values))
            return values if request.data == "set" else next(iter(values), None)

        if is_conditional(request.statement):
            self._transact(request, statement, ())
        elif request.op == "cas" or level_of(request) in COMMIT_LEVELS:
            raise Failed(f"not-sent: the statement `{request.data}.{request.op}` needs an `IF` to be a lightweight transaction")
        else:
            self._change(request, statement, ())
        return None

    def _read(self, address: str, row: tuple[str, str], level: int) -> object:
        query = "SELECT value FROM hearsay.registers WHERE part = %s AND key = %s"
        rows = self._sessions.execute(address, query, row, consistency_level=level)
        return parse_stored(rows[0].value.encode()) if rows else None

    def _scan(self, request: Request) -> list[tuple[str, object]]:
        """Reads a slice of one partition, or else the entire table, whose partitions are not in the order of their keys."""
        query = "SELECT key, value FROM hearsay.registers WHERE key >= %s AND key < %s"
        values: tuple[object, ...] = (request.key, request.key + AFTER_KEYS)
        is_slice = "/" in request.key
        query += " AND part = %s LIMIT %s" if is_slice else " ALLOW FILTERING"
        values += (partition_of(request.key), request.value) if is_slice else ()
        page_rows = request.page_rows if is_slice and request.page_rows else PAGE_ROWS
        rows = self._sessions.execute(request.address, query, values, consistency_level=level_of(request), fetch_size=page_rows)
        if not is_slice:
            rows = sorted(rows)[: request.value]
        return [(row.key, parse_stored(row.value.encode())) for row in rows]

    def _change_row(self, request: Request, query: str, values: tuple[object, ...]) -> None:
        if level_of(request) in COMMIT_LEVELS:
            self._transact(request, f"{query} IF unset = null", values)
        else:
            self._change(request, query, values)

    def _change(self, request: Request, query: Any, values: tuple[object, ...]) -> None:
        level = level_of(request)
        try:
            self._sessions.execute(request.address, query, values, consistency_level=COMMIT_LEVELS.get(level, level))
        except Unavailable as error:
            # The coordinator counts the live replicas before it sends the write.
            raise Failed(f"Unavailable: {error.alive_replicas} of {error.required_replicas} replicas") from error

    def _transact(self, request: Request, query: Any, values: tuple[object, ...]) -> None:
        """Runs a lightweight transaction. Even `Unavailable` is indeterminate, because it can come from the commit."""
        level = level_of(request)
        serial = level if level in COMMIT_LEVELS else ConsistencyLevel.SERIAL
        commit = COMMIT_LEVELS.get(level, level)
        rows = self._sessions.execute(request.address, query, values, consistency_level=commit, serial_consistency_level=serial)
        if not rows[0].applied:
            raise Failed("precondition-failed")

    def _is_replica(self, address: str, partition: bytes | None) -> bool:
        """Walks the ring of the node's data center, as the node knows it."""
        asked, ring, replicas = self._rings.get(address, (0.0, [], 0))
        if not ring or time.monotonic() > asked + RING_LIFE_SECONDS:
            [own] = self._sessions.execute(address, "SELECT data_center, tokens FROM system.local")
            peers = self._sessions.execute(address, "SELECT data_center, tokens FROM system.peers")
            members: list[Any] = [member for member in (own, *peers) if member.data_center == own.data_center]
            ring = sorted((int(token), member is own) for member in members for token in member.tokens or ())
            [keyspace] = self._sessions.execute(address, "SELECT replication FROM system_schema.keyspaces WHERE keyspace_name = 'hearsay'")
            replicas = int(keyspace.replication.get(own.data_center, 0))
            self._rings[address] = (time.monotonic(), ring, replicas)
        if partition is None and replicas < len(ring):
            raise Failed("not-sent: to find the replicas of a row, bind `:key` to every column of the partition key")
        token = Murmur3Token.hash_fn(partition or b"")
        return any(is_own for _, is_own in sorted(ring, key=lambda member: member[0] < token)[:replicas])

    def _pending_work(self, request: Request) -> dict[str, int]:
        """Counts the files of hints that the node will deliver, and its streams.

        The table `pending_hints` omits the files that are still open, so the files since the node's start count too.
        A file that a power cut has corrupted stays on the disk, and so does a file for a node that has left.
        """

        def select(query: str) -> list[Any]:
            return list(self._sessions.execute(request.address, f"SELECT {query}"))

        peers = {peer.host_id for peer in select("host_id FROM system.peers")}
        queues = select("host_id, files FROM system_views.pending_hints")
        queued = sum(queue.files for queue in queues if queue.host_id in peers)
        started_ms = 1000 * select("gossip_generation FROM system.local")[0].gossip_generation
        # The name of a file is HOST-MILLISECONDS-VERSION.hints.
        files = [file for peer in peers for file in (self._disks / request.node / "hints").glob(f"{peer}-*.hints")]
        recent = sum(int(file.stem.split("-")[-2]) >= started_ms for file in files)
        streams = select("status FROM system_views.streaming")
        return {"hints": max(queued, recent), "transfers": sum(stream.status in ("init", "start") for stream in streams)}


def main() -> None:
    # The driver would log every broken connection.
    logging.getLogger("cassandra").setLevel(logging.CRITICAL)
    match sys.argv[1:]:
        case [data, "client" | "server" as timestamps, *schema]:
            statements = read_schema("".join(schema))
            keyspace = keyspace_name(statements[-1].keyspace) if statements else None
            serve(Client(Path(data).parent, timestamps == "client", keyspace).handle, errors=ERRORS)
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
