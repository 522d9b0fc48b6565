"""Starts and administers one node of the `cassandra` subject. Variables that begin with NODE_ describe the node.

    cassandra_node.py start SEEDS
    cassandra_node.py join OTHERS PREDECESSOR
    cassandra_node.py leave OTHERS SUCCESSOR
    cassandra_node.py repair full|incremental|none
    cassandra_node.py flush | compact

The script calls Java directly, because the jars from Maven come without Cassandra's own scripts.
"""

import json
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import NoReturn

KEYSPACE = "hearsay"
JMX_PORT = 7199
# The internal packages that Cassandra needs on Java 17, by module.
OPENED_PACKAGES = {
    "java.base": """java.io java.nio java.math java.lang java.lang.ref java.lang.reflect java.lang.module java.util
        java.util.concurrent java.util.concurrent.atomic jdk.internal.misc jdk.internal.ref jdk.internal.loader
        jdk.internal.reflect jdk.internal.math jdk.internal.module jdk.internal.util jdk.internal.util.jar sun.nio.ch""",
    "java.sql": "java.sql",
    "java.rmi": "sun.rmi.registry sun.rmi.server",
    "java.management": "com.sun.jmx.remote.security",
    "java.management.rmi": "com.sun.jmx.remote.internal.rmi",
    "jdk.management": "com.sun.management.internal",
    "jdk.unsupported": "sun.misc",
}
# Multiples of this fraction are spread evenly over the ring, however many nodes there are.
GOLDEN_RATIO = 0.6180339887
# The position of the first node. With two replicas, it does not store the key `x`, as in the textbook scenarios.
FIRST_POSITION = 0.8


def node(name: str) -> str:
    return os.environ[f"NODE_{name}"]


def home() -> Path:
    return Path(os.environ.get("NODE_HOME") or os.environ.get("CASSANDRA_HOME") or "/usr/share/cassandra")


def java(*arguments: str) -> list[str]:
    """Returns a Java command that starts quickly and uses few threads."""
    opens = [f"--add-opens={module}/{name}=ALL-UNNAMED" for module, names in OPENED_PACKAGES.items() for name in names.split()]
    tuning = ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"]
    java_home = os.environ.get("JAVA_HOME")
    program = f"{java_home}/bin/java" if java_home else "java"
    return [program, *opens, *tuning, "-cp", f"{node('FILES')}:{home()}/*:{home()}/lib/*", *arguments]


def nodetool(address: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = java("-Xmx128m", "org.apache.cassandra.tools.NodeTool", "--host", address, "--port", str(JMX_PORT), *arguments)
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


def require(address: str, *arguments: str) -> None:
    """Runs nodetool, and exits if it fails. The output omits the stack traces."""
    result = nodetool(address, *arguments)
    print(*(line for line in result.stdout.partition("-- StackTrace --")[0].splitlines() if line), sep="\n")
    if result.returncode != 0:
        sys.exit(result.returncode)


def host_id(peers: list[str], address: str) -> str | None:
    """Returns the ID under which the first peer that responds knows a member."""
    for peer in peers:
        status = nodetool(peer, "status")
        if status.returncode == 0:
            row = re.search(rf"^\w\w +{re.escape(address)} .* ([0-9a-f-]{{36}}) ", status.stdout, re.MULTILINE)
            return row[1] if row else None
    sys.exit(f"error: none of {', '.join(peers)} reported the members of the cluster")


def start(seeds: list[str], replaced: str = "") -> NoReturn:
    files = Path(node("FILES"))
    settings = {
        "seed_provider": [{"class_name": "org.apache.cassandra.locator.SimpleSeedProvider", "parameters": [{"seeds": ",".join(seeds)}]}],
        "commitlog_sync": node("COMMITLOG_SYNC"),
        **({"commitlog_sync_period": "10s"} if node("COMMITLOG_SYNC") == "periodic" else {}),
    }
    lines = [f"{name}: {json.dumps(value)}\n" for name, value in settings.items()]
    (files / "cassandra.yaml").write_text((files / "settings.yaml").read_text() + "".join(lines))
    (files / "cassandra-rackdc.properties").write_text(f"dc={node('ZONE')}\nrack=rack\n")

    position = (FIRST_POSITION + (int(node("NUMBER")) - 1) * GOLDEN_RATIO) % 1
    place = {"replace_address_first_boot": replaced} if replaced else {"initial_token": int((position - 0.5) * 2**64)}
    properties = {
        "config": (files / "cassandra.yaml").as_uri(),
        "storagedir": node("DATA"),
        "logdir": files,
        "jmx.remote.port": JMX_PORT,
        "ring_delay_ms": node("RING_DELAY_MS"),
        "broadcast_interval_ms": node("RING_DELAY_MS"),
        "skip_wait_for_gossip_to_settle": 0,
        "enable_nodelocal_queries": "true",
        **place,
    }
    command = java(
        "-ea",
        "-Xmx512m",
        f"-javaagent:{max((home() / 'lib').glob('jamm-*.jar'))}",
        "-Djdk.attach.allowAttachSelf=true",
        "-Dcassandra-foreground=yes",
        f"-Djava.io.tmpdir={files}",
        # Only the sandbox's network can reach the node.
        "-Dcom.sun.management.jmxremote.authenticate=false",
        f"-Djava.rmi.server.hostname={node('ADDRESS')}",
        *(f"-Dcassandra.{name}={value}" for name, value in properties.items()),
        "org.apache.cassandra.service.CassandraDaemon",
    )
    os.execvp(command[0], command)


def join(others: list[str], predecessor: str) -> NoReturn:
    """Starts a node with an empty disk. A member that has lost its disk replaces itself."""
    replaced = predecessor or (node("ADDRESS") if host_id(others, node("ADDRESS")) else "")
    # A seed would not stream any data, so the node must not be one until it has lost its disk again.
    Path(node("FILES"), "joined").write_text(replaced)
    start(others, replaced)


def restart(members: list[str]) -> NoReturn:
    joined = Path(node("FILES"), "joined")
    if joined.exists():
        start([member for member in members if member != node("ADDRESS")], joined.read_text())
    start(members)


def leave(others: list[str], successor: str) -> None:
    """Removes a member. A successor takes over the tokens of its dead predecessor by itself."""
    if successor:
        return
    if nodetool(node("ADDRESS"), "version").returncode == 0:
        # Without `--force`, a node refuses to leave fewer members than replicas.
        require(node("ADDRESS"), "decommission", "--force")
    elif member := host_id(others, node("ADDRESS")):
        require(others[0], "removenode", member)


def main() -> None:
    match sys.argv[1:]:
        case ["start", members]:
            restart(members.split(","))
        case ["join", others, predecessor]:
            join(others.split(","), predecessor)
        case ["leave", others, successor]:
            leave(others.split(","), successor)
        case ["repair", "full"]:
            require(node("ADDRESS"), "repair", "--full", KEYSPACE)
        case ["repair", "incremental"]:
            require(node("ADDRESS"), "repair", KEYSPACE)
        case ["repair", "none"]:
            print("The parameter `repair` is `none`.")
        case ["flush"]:
            require(node("ADDRESS"), "flush", KEYSPACE)
        case ["compact"]:
            require(node("ADDRESS"), "flush", KEYSPACE)
            require(node("ADDRESS"), "compact", KEYSPACE)
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
