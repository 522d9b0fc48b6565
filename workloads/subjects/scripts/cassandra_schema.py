"""Creates the keyspace and the tables of the `cassandra` subject. It is safe to run this again.

cassandra_schema.py ADDRESS,ADDRESS... REPLICATION TABLE_OPTIONS [SCHEMA_FILE]
"""

import os
import sys
import time
from collections import Counter

from cassandra import AlreadyExists, ConsistencyLevel, InvalidRequest  # type: ignore[import-untyped]
from cassandra.protocol import ConfigurationException, SyntaxException  # type: ignore[import-untyped]
from cassandra_sessions import Sessions
from cassandra_tables import keyspace_name, read_schema

TABLES = {
    # The column `unset` lets an unconditional write be a lightweight transaction.
    "registers": "(part text, key text, value text, unset int, PRIMARY KEY (part, key))",
    "sets": "(key text, element text, PRIMARY KEY (key, element))",
}
# These options are Cassandra's defaults, so they do not replace those of the user's tables.
DEFAULT_OPTIONS = ("read_repair = 'BLOCKING'", "speculative_retry = '99p'", "gc_grace_seconds = 864000")
TIMEOUT_SECONDS = 20


def apply_schema(sessions: Sessions, address: str, path: str, factors: dict[str, object], options: str) -> None:
    """Runs the user's schema file. Its keyspaces get the replication of this cluster."""
    statements = read_schema(path)
    keyspaces = {statement.keyspace for statement in statements}
    for keyspace in keyspaces:
        sessions.execute(address, f"CREATE KEYSPACE IF NOT EXISTS {keyspace} WITH replication = {factors}")
    for statement in filter(lambda statement: statement.text, statements):
        sessions.execute(address, f"USE {statement.keyspace}")
        try:
            sessions.execute(address, statement.text)
        except AlreadyExists:
            pass
        except (ConfigurationException, InvalidRequest, SyntaxException) as error:
            if "already exists" not in str(error):
                print(f"error: {path}:{statement.line}: {error}", file=sys.stderr, flush=True)
                os._exit(1)

    changed = " AND ".join(option for option in options.split(" AND ") if option not in DEFAULT_OPTIONS)
    for keyspace in keyspaces if changed else ():
        query = "SELECT table_name FROM system_schema.tables WHERE keyspace_name = %s"
        for [table] in sessions.execute(address, query, (keyspace_name(keyspace),)):
            sessions.execute(address, f'ALTER TABLE {keyspace}."{table}" WITH {changed}')


def create(addresses: list[str], replication: int, options: str, schema: str = "") -> None:
    sessions = Sessions(TIMEOUT_SECONDS)
    zones: Counter[str] = Counter()
    for address in addresses:
        zones[sessions.execute(address, "SELECT data_center FROM system.local")[0].data_center] += 1
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while sum(bool(peer.tokens) for peer in sessions.execute(address, "SELECT tokens FROM system.peers")) < len(addresses) - 1:
            if time.monotonic() > deadline:
                sys.exit(f"error: {address} does not know all other nodes")
            time.sleep(0.2)

    factors: dict[str, object] = {"class": "NetworkTopologyStrategy"}
    factors |= {zone: min(replication, nodes) for zone, nodes in zones.items()}
    sessions.execute(addresses[0], f"CREATE KEYSPACE IF NOT EXISTS hearsay WITH replication = {factors}")
    apply_schema(sessions, addresses[0], schema, factors, options)
    for name, columns in TABLES.items():
        sessions.execute(addresses[0], f"CREATE TABLE IF NOT EXISTS hearsay.{name} {columns} WITH {options}")
    # These reads succeed only if every node has the tables and considers its peers alive.
    for address in addresses:
        for name in TABLES:
            sessions.execute(address, f"SELECT * FROM hearsay.{name} LIMIT 1", consistency_level=ConsistencyLevel.ALL)


if __name__ == "__main__":
    create(sys.argv[1].split(","), int(sys.argv[2]), *sys.argv[3:])
    # A normal exit would wait for the driver's threads.
    os._exit(0)
