"""Runs CQL statements on one node. With `--returns`, the exit code is 1 if the last one has other rows."""

import argparse
import json
import sys

from cassandra import ConsistencyLevel  # type: ignore[import-untyped]
from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile  # type: ignore[import-untyped]
from cassandra.policies import WhiteListRoundRobinPolicy  # type: ignore[import-untyped]
from cassandra.query import SimpleStatement  # type: ignore[import-untyped]

# The level `local` uses only the contacted node, so its writes make the replicas differ.
LEVELS = {"all": ConsistencyLevel.ALL, "local": 11}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("address")
    parser.add_argument("level", choices=LEVELS)
    parser.add_argument("statements", nargs="+")
    parser.add_argument("--page", type=int, default=5000, help="the number of rows in a page")
    parser.add_argument("--returns", type=json.loads, help="the expected rows, as a JSON list of lists")
    arguments = parser.parse_args()

    profile = ExecutionProfile(load_balancing_policy=WhiteListRoundRobinPolicy([arguments.address]))
    with Cluster([arguments.address], execution_profiles={EXEC_PROFILE_DEFAULT: profile}, protocol_version=4) as cluster:
        session = cluster.connect("hearsay")
        for statement in arguments.statements:
            rows = list(session.execute(SimpleStatement(statement, consistency_level=LEVELS[arguments.level], fetch_size=arguments.page)))
    # A set becomes a list.
    text = json.dumps(rows, default=list)
    print(text)
    if arguments.returns not in (None, json.loads(text)):
        sys.exit(f"expected {json.dumps(arguments.returns)}")


if __name__ == "__main__":
    main()
