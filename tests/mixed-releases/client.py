"""A client program that stores sets in Hearsay's node, with one key for each element.

Usage: client.py HEARSAY CERTIFICATES
"""

import json
import subprocess
import sys
from typing import Any


def answer(hearsay: str, certificates: str, request: dict[str, Any]) -> dict[str, object]:
    """Executes a request at quorum with `hearsay kv`. A failed write may still take effect."""
    prefix = f"{request['key']}/"
    is_read = request["op"] == "read"
    operation = ["scan", "--prefix", prefix] if is_read else ["put", f"{prefix}{request['value']}", "present"]
    connection = ["--cluster", "mixed", "--certificates", certificates, "--node", f"{request['address']}:7100"]
    command = [hearsay, "kv", *connection, *operation, "--level", "quorum"]
    result = subprocess.run(command, capture_output=True, errors="backslashreplace", check=False)
    if result.returncode != 0:
        return {"fail" if is_read else "unknown": result.stderr.strip()}
    if not is_read:
        return {"ok": None}
    try:
        return {"ok": [int(row.split("\t")[0].removeprefix(prefix)) for row in result.stdout.splitlines()]}
    except ValueError:
        return {"corrupt": result.stdout}


if __name__ == "__main__":
    for line in sys.stdin:
        print(json.dumps(answer(sys.argv[1], sys.argv[2], json.loads(line))), flush=True)
