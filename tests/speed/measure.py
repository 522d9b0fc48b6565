"""Measures the CPU time and the peak memory of `hearsay check`, and prints them as Markdown tables.

`models` checks each system with and without a rollback, at two sizes, and with few and many clients and indeterminate operations.
`porcupine` compares Hearsay with Porcupine on a million operations, and needs Go.
"""

import argparse
import dataclasses
import os
import subprocess
import sys
from pathlib import Path

from systems import SYSTEMS

HERE = Path(__file__).resolve().parent
TARGET = HERE.parents[1] / "target"
HISTORIES = TARGET / "speed"
VERDICTS = {0: "holds", 1: "violated", 2: "unknown"}
# The number of clients, and the share of indeterminate operations.
LOADS = [(5, 0.0), (20, 0.01), (100, 0.05)]
OPTIONS = {"semaphore": ["--options", '{"data": {"semaphore_permits": 3}}']}


@dataclasses.dataclass(order=True)
class Cost:
    seconds: float
    megabytes: float
    verdict: str

    def __str__(self) -> str:
        return f"{self.verdict}, {self.seconds:.3f} s, {self.megabytes:.0f} MB"


def history(system: str, operations: int, clients: int = 20, indeterminate: float = 0.01, rollback: bool = False) -> Path:
    """Generates a history, unless an earlier measurement has done so."""
    options = [system, str(operations), f"--clients={clients}", f"--indeterminate={indeterminate}", *(["--rollback"] if rollback else [])]
    path = HISTORIES / ("_".join(options) + ".edn")
    if not path.exists():
        with path.with_suffix(".partial").open("w") as file:
            subprocess.run([sys.executable, HERE / "histories.py", *options], stdout=file, check=True)
        path.with_suffix(".partial").rename(path)
    return path


def run(command: list[str | Path]) -> Cost:
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    return Cost(
        usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1000, VERDICTS.get(process.returncode, f"exit code {process.returncode}")
    )


def median(command: list[str | Path], runs: int) -> Cost:
    return sorted(run(command) for _ in range(runs))[runs // 2]


def compare_models(arguments: argparse.Namespace) -> None:
    large = arguments.operations
    print(f"| System | Clients | Model | {large // 10:,} | {large:,} | Time and memory ratio | With a rollback | Time ratio |")
    print("|---|--:|---|---|---|--:|---|--:|")
    for system in arguments.systems or SYSTEMS:
        models = SYSTEMS[system][1].split()
        for clients, indeterminate in LOADS:
            sizes = [(large // 10, False), (large, False), (large, True)]
            paths = [history(system, operations, clients, indeterminate, rollback) for operations, rollback in sizes]
            for model in [*models, None] if len(models) > 1 else models:
                options = [*(["--model", model] if model else []), "--budget", arguments.budget, *OPTIONS.get(system, [])]
                small, good, bad = (median([arguments.hearsay, "check", path, *options], arguments.runs) for path in paths)
                growth = f"{good.seconds / small.seconds:.1f}, {good.megabytes / small.megabytes:.1f}"
                cells = [system, clients, model or "The defaults", small, good, growth, bad, f"{bad.seconds / good.seconds:.1f}"]
                print("| " + " | ".join(map(str, cells)) + " |", flush=True)


def compare_with_porcupine(arguments: argparse.Namespace) -> None:
    porcupine = HISTORIES / "porcupine"
    subprocess.run(["go", "-C", HERE / "porcupine", "build", "-o", porcupine, "."], check=True)
    print("| History | Hearsay | Porcupine | Time ratio |")
    print("|---|---|---|--:|")
    for system in ["register", "cas"]:
        path = history(system, 1_000_000)
        ours = median([arguments.hearsay, "check", path, "--model", "linearizable"], arguments.runs)
        theirs = median([porcupine, path], arguments.runs)
        print(f"| {system} | {ours} | {theirs} | {ours.seconds / theirs.seconds:.2f} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hearsay", type=Path, default=TARGET / "release" / "hearsay")
    parser.add_argument("--runs", type=int, default=3, help="the number of runs whose median is shown")
    commands = parser.add_subparsers(required=True)
    models = commands.add_parser("models")
    models.add_argument("systems", nargs="*", choices=SYSTEMS)
    models.add_argument("--operations", type=int, default=100_000, help="the larger size")
    models.add_argument("--budget", default="10s", help="the time limit of each model")
    models.set_defaults(measure=compare_models)
    commands.add_parser("porcupine").set_defaults(measure=compare_with_porcupine)

    arguments = parser.parse_args()
    HISTORIES.mkdir(parents=True, exist_ok=True)
    arguments.measure(arguments)


if __name__ == "__main__":
    main()
