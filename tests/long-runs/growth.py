"""Checks that the nodes' state and traffic do not grow during a long simulated run.

Usage: python3 growth.py RUN_DIRECTORY [WINDOW_SECONDS]

The script divides the run into windows of an hour, and compares the last complete window with the second.
"""

import gzip
import json
import sys
from collections import Counter, defaultdict
from pathlib import Path
from statistics import mean

TOLERANCE = 0.2
# These measures decide the result. The other gauges show the cause of a growth.
CHECKED = ("disk_bytes", "sent_bytes_per_s")
GAUGES = ("disk_bytes", "keys", "causal_clock_entries", "causal_dots_logged", "causal_bare_containers", "hints_pending", "metadata_members")


def measure(metrics: Path, window_s: int) -> list[dict[str, float]]:
    """Returns the mean gauges of a running node and the traffic of the cluster in each complete window."""
    gauges: dict[int, dict[str, list[int]]] = defaultdict(lambda: defaultdict(list))
    sent: Counter[int] = Counter()
    sent_by_process: Counter[tuple[str, int]] = Counter()
    with gzip.open(metrics, "rt") as lines:
        for sample in map(json.loads, lines):
            if "counters" not in sample:
                continue
            window = sample["time"] // (window_s * 10**9)
            counters = {**sample["counters"], "keys": sample["keys"]}
            for name in GAUGES:
                gauges[window][name].append(counters.get(name, 0))

            process = (sample["node"], sample["incarnation"])
            total = sum(count for name, count in counters.items() if name.startswith("sent_") and name.endswith("_bytes"))
            sent[window] += total - sent_by_process[process]
            sent_by_process[process] = total

    complete = range(max(gauges, default=0))
    return [{"sent_bytes_per_s": sent[window] / window_s, **{name: mean(gauges[window][name]) for name in GAUGES}} for window in complete]


def main() -> None:
    if len(sys.argv) not in (2, 3):
        sys.exit("usage: python3 growth.py RUN_DIRECTORY [WINDOW_SECONDS]")
    windows = measure(Path(sys.argv[1]) / "metrics.jsonl.gz", int(sys.argv[2]) if len(sys.argv) == 3 else 3600)
    if len(windows) < 3:
        sys.exit(f"error: the run has only {len(windows)} complete windows\nhelp: use a longer run or shorter windows")

    for name in windows[0]:
        print(f"{name:24}", *(f"{window[name]:10.1f}" for window in windows))
    second, last = windows[1], windows[-1]
    changed = [name for name in CHECKED if not abs(last[name] - second[name]) < TOLERANCE * second[name]]
    if changed:
        sys.exit(f"error: {' and '.join(changed)} changed by more than {TOLERANCE:.0%} between the second window and the last")


if __name__ == "__main__":
    main()
