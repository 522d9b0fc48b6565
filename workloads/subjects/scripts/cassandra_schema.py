"""Creates the keyspace and the tables of the `cassandra` subject. It is safe to run this again.

cassandra_schema.py ADDRESS,ADDRESS... REPLICATION TABLE_OPTIONS
"""

import os
import sys
import time
from collections import Counter

from cassandra import ConsistencyLevel  # type: ignore[import-untyped]
from cassandra_sessions import Sessions

TABLES = {
    # The column `unset` lets an unconditional write be a lightweight transaction.
    "registers": "(part text, key text, value text, unset int, PRIMARY KEY (part, key))",
    "sets": "(key text, element text, PRIMARY KEY (key, element))",
}
TIMEOUT_SECONDS = 20


def create(addresses: list[str], replication: int, options: str) -> None:
    sessions = Sessions(TIMEOUT_SECONDS)
    zones: Counter[str] = Counter()
    for address in addresses:
        zones[sessions.execute(address, "SELECT data_center FROM system.local")[0].data_center] += 1
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while sum(bool(peer.tokens) for peer in sessions.execute(address, "SELECT tokens FROM system.peers")) < len(addresses) - 1:
            if time.monotonic() > deadline:
                sys.exit(f"error: {address} does not know all other nodes")
            time.sleep(0.2)

    factors = {"class": "NetworkTopologyStrategy"} | {zone: min(replication, nodes) for zone, nodes in zones.items()}
    sessions.execute(addresses[0], f"CREATE KEYSPACE IF NOT EXISTS hearsay WITH replication = {factors}")
    for name, columns in TABLES.items():
        sessions.execute(addresses[0], f"CREATE TABLE IF NOT EXISTS hearsay.{name} {columns} WITH {options}")
    # These reads succeed only if every node has the tables and considers its peers alive.
    for address in addresses:
        for name in TABLES:
            sessions.execute(address, f"SELECT * FROM hearsay.{name} LIMIT 1", consistency_level=ConsistencyLevel.ALL)


if __name__ == "__main__":
    create(sys.argv[1].split(","), int(sys.argv[2]), sys.argv[3])
    # A normal exit would wait for the driver's threads.
    os._exit(0)
