"""Compares `hearsay explore` with `hearsay run` on a store with known bugs, and prints a Markdown table.

The directory holds `generic.yaml`, whose subject has the parameter `server`, the correct `server.py`,
and one patch for each bug in `bugs/`. Both commands get the same time and jobs for each bug.
"""

import argparse
import json
import shutil
import subprocess
import time
from pathlib import Path


def measure(command: str, bug: str, options: argparse.Namespace) -> str:
    """Runs one command on one bug, and describes its first violation."""
    store = options.work / f"{command}-{bug}"
    arguments = [options.hearsay, command, "generic.yaml", "--json", "--store", store, "--set", f"server={bug}.py"]
    arguments += ["--for", f"{options.seconds}s", "--jobs", options.jobs, "--seed", options.seed]
    if command == "explore":
        arguments += ["--stop-after", "1"]

    began = time.time()
    with open(store.with_suffix(".json"), "w") as output:
        process = subprocess.Popen(arguments, cwd=options.work / "source", stdout=output, stderr=subprocess.DEVNULL)
        while process.poll() is None:
            # `run --stop-after` would also stop at a run without a verdict.
            if command == "run" and violation_times(store):
                process.terminate()
                process.wait()
            time.sleep(1)

    times = violation_times(store)
    if not times:
        return "Not found" if process.returncode == 0 else f"Not found (exit code {process.returncode})"
    return f"{min(times) - began:.0f} s"


def violation_times(store: Path) -> list[float]:
    """Returns the times at which the stored runs with a violation ended."""
    reports = store.glob("*/*/verdict.json")
    return [report.stat().st_mtime for report in reports if json.loads(report.read_text())["exit_code"] == 1]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path)
    parser.add_argument("work", type=lambda text: Path(text).resolve(), help="a new directory for the runs")
    parser.add_argument("--hearsay", type=lambda text: Path(text).resolve(), default="target/release/hearsay")
    parser.add_argument("--commands", nargs="+", choices=["explore", "run"], default=["explore", "run"])
    parser.add_argument("--seconds", type=int, default=300)
    parser.add_argument("--jobs", default="3")
    parser.add_argument("--seed", default="1")
    options = parser.parse_args()

    source = shutil.copytree(options.directory, options.work / "source")
    print("| Bug | " + " | ".join(f"`{command}`" for command in options.commands) + " |")
    print("|---|" + "--:|" * len(options.commands))
    for patch in sorted(source.glob("bugs/*.patch")):
        subprocess.run(["patch", "--silent", "-o", f"{patch.stem}.py", "server.py", patch], cwd=source, check=True)
        cells = [measure(command, patch.stem, options) for command in options.commands]
        print(f"| `{patch.stem}` | " + " | ".join(cells) + " |", flush=True)


if __name__ == "__main__":
    main()
