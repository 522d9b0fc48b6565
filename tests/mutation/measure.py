"""Measures how many mutants of node/core or of the checkers' models are caught by tests and simulated campaigns.

    python3 tests/mutation/measure.py --seed 1
    python3 tests/mutation/measure.py --package checkers --seed 1 --tests-for 10

All mutants of the sample are in one build of a copy of the tree, below target/mutation, each behind a switch. What was measured is kept
beside it, so that an interrupted measurement goes on where it was.
"""

import argparse
import hashlib
import json
import os
import re
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import asdict
from pathlib import Path

from mutants import PACKAGES, Mutant, SetupError, drawn, listed, sample_that_compiles
from trials import Processes, Stopped, Trials, Verdict

TOP = Path(__file__).resolve().parents[2]
WORK = TOP / "target" / "mutation"


def arguments() -> argparse.Namespace:
    """The command line."""
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--package", choices=PACKAGES, default="core", help="the crate to mutate (%(default)s)")
    parser.add_argument("--seed", type=int, default=1, help="draws the sample (%(default)s)")
    parser.add_argument("--mutants", type=int, default=60, help="how many (%(default)s)")
    parser.add_argument(
        "--part",
        type=int,
        nargs=2,
        metavar=("FIRST", "LAST"),
        help="try only these mutants of the sample, counted from 1; all parts share one build",
    )
    parser.add_argument(
        "--campaigns-for",
        type=float,
        default=60,
        metavar="S",
        help="processor time of the campaigns of each (%(default)s)",
    )
    parser.add_argument("--tests-for", type=float, default=float("inf"), metavar="S", help="the same of its tests (no limit)")
    parser.add_argument("--quick", action="store_true", help="run the tests without HEARSAY_SOAK, so that more of them fit the limit")
    parser.add_argument("--only", default="", metavar="REGEX", help="draw only mutants whose names, with their files, match")
    parser.add_argument("--both", action="store_true", help="campaigns for those, too, that the tests catch")
    parser.add_argument(
        "--survivors",
        action="store_true",
        help="only those again that nothing caught, after a test or campaign was added",
    )
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="mutants side by side (%(default)s)")
    options = parser.parse_args()

    if options.part and not 1 <= options.part[0] <= options.part[1] <= options.mutants:
        parser.error(f"--part must be a range within 1 to {options.mutants}, the value of --mutants")
    if not PACKAGES[options.package].has_campaigns:
        options.campaigns_for = 0
    return options


def say(text: str) -> None:
    """Progress."""
    print(text, file=sys.stderr, flush=True)


def cargo(*command: str) -> list[dict]:
    """Builds in the copy, with a folder of its own: the product's must not meet mutants."""
    build = subprocess.run(
        ["cargo", *command, "--message-format=json", "--locked"],
        cwd=WORK / "tree",
        env={**os.environ, "CARGO_TARGET_DIR": str(WORK / "build")},
        capture_output=True,
        text=True,
        check=False,
    )
    lines = [json.loads(line) for line in build.stdout.splitlines() if line.startswith("{")]
    if build.returncode != 0 and not any(line["reason"] == "compiler-message" for line in lines):
        raise SetupError(f"cargo {' '.join(command)}:\n{build.stderr}")
    return lines


def program(*command: str) -> Path:
    """Builds a program and says where it is."""
    say(f"cargo {' '.join(command)}")
    built = [line["executable"] for line in cargo(*command) if line.get("executable")]
    if not built:
        raise SetupError(f"cargo {' '.join(command)} made no program: try it in {WORK / 'tree'}")
    return Path(built[-1])


class Results:
    """What was measured, in a file that is complete after each mutant."""

    def __init__(self, options: argparse.Namespace, sample: list[Mutant]) -> None:
        first, last = options.part or (1, len(sample))
        self.skipped: int = first - 1
        sample = sample[self.skipped : last]
        if not sample:
            raise SetupError("no mutant is selected: check --only and --part")

        prefix = "" if options.package == "core" else f"{options.package}-"
        suffix = f"-part-{first}-{last}" if options.part else ""
        self.path = WORK / f"{prefix}seed-{options.seed}{suffix}.json"
        self.sample, self.options = sample, options
        self.verdicts: dict[str, dict] = {}
        self.state = f"{state_of_copy()} {options.tests_for} {options.campaigns_for} {options.quick}"
        before = json.loads(self.path.read_text()) if self.path.exists() else {}
        if options.survivors or before.get("state") == self.state:
            names = {mutant.name for mutant in sample}
            known = {mutant["name"]: mutant for mutant in before.get("mutants", []) if mutant["name"] in names}
            self.verdicts = {name: known for name, known in known.items() if known["by"] or not options.survivors}

    def missing(self) -> list[int]:
        """The numbers of those that are still to be tried."""
        return [number for number, mutant in enumerate(self.sample, self.skipped) if mutant.name not in self.verdicts]

    def take(self, mutant: Mutant, verdict: dict) -> None:
        """Keeps what a mutant met, and prints its line of the table."""
        self.verdicts[mutant.name] = {"name": mutant.name, "diff": mutant.diff, **verdict}
        kept = [self.verdicts[mutant.name] for mutant in self.sample if mutant.name in self.verdicts]
        content = {"seed": self.options.seed, "state": self.state, "mutants": kept}
        written = self.path.with_suffix(".new")
        written.write_text(json.dumps(content, indent=1) + "\n")
        written.replace(self.path)
        count = f"{len(kept)}/{len(self.sample)}"
        print(f"{count:>7}  {verdict['by'] or 'SURVIVES':8}  {verdict['processor_s']:5.0f} s  {mutant.name}", flush=True)
        if verdict["said"]:
            print(f"{'':27}{verdict['said']}", flush=True)


def state_of_copy() -> str:
    """Tells whether a measurement that was begun is one of the same code, tests and campaigns."""
    state = hashlib.sha256()
    for path in sorted(path for path in (WORK / "tree").rglob("*") if path.is_file()):
        state.update(f"{path}\0".encode() + path.read_bytes())
    return state.hexdigest()


def try_mutant(trials: Trials, number: int, options: argparse.Namespace) -> dict:
    """The tests, then the campaigns."""
    tests = trials.meets_tests(number, options.tests_for)
    if (tests.by and not options.both) or not PACKAGES[options.package].has_campaigns:
        return as_found(tests)
    campaigns = trials.meets_campaigns(number, options.campaigns_for)
    found = as_found(campaigns)
    if tests.by:
        found["by"] = "both" if campaigns.by else "tests"
        found["said"] = "; ".join(filter(None, [tests.said, campaigns.said]))
    elif not campaigns.by:
        found["said"] = f"{tests.said}; {campaigns.campaigns} campaigns do, and it changes the events of {len(campaigns.changed)}"
    found["processor_s"] = round(tests.processor_s + campaigns.processor_s, 1)
    return found


def as_found(verdict: Verdict) -> dict:
    """A verdict as it is written down."""
    return {**asdict(verdict), "processor_s": round(verdict.processor_s, 1)}


def measure(options: argparse.Namespace, pool: ThreadPoolExecutor, processes: Processes) -> Results:
    """Everything between the command line and the last line."""
    package = PACKAGES[options.package]
    order = drawn([mutant for mutant in listed(TOP, WORK, package) if re.search(options.only, mutant.name)], options.seed)
    say(f"{len(order)} mutants, of which {options.mutants} are drawn with seed {options.seed}")
    sample = sample_that_compiles(TOP, WORK / "tree", package, order, options.mutants, cargo, say)
    results = Results(options, sample)
    if not results.missing():
        return results
    tests = [program("test", "--no-run", *target.split()) for target in package.test_targets]
    hearsay = program("build", "--package", "hearsay", "--bin", "hearsay") if options.campaigns_for else None
    trials = Trials(tests, hearsay, TOP / "workloads" / "campaigns", processes, options.quick)
    trials.try_without(lambda each, items: list(pool.map(each, items)), say)
    baseline = [{"name": test.name, "processor_s": test.processor_s, "reached": sorted(test.reached)} for test in trials.tests_by_time]
    (WORK / f"{options.package}-tests.json").write_text(json.dumps(baseline) + "\n")

    tried = {pool.submit(try_mutant, trials, number, options): number for number in results.missing()}
    for ended in as_completed(tried):
        results.take(sample[tried[ended]], ended.result())
    return results


def main() -> int:
    """Prints the table and the share that was caught."""
    options, processes = arguments(), Processes()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with ThreadPoolExecutor(options.jobs) as pool:
        try:
            results = measure(options, pool, processes)
        except SetupError as error:
            say(str(error))
            return 1
        except (KeyboardInterrupt, Stopped):
            say("interrupted: the same command goes on from here")
            return 130
        finally:
            processes.stop()
            pool.shutdown(cancel_futures=True)
    caught = sum(bool(verdict["by"]) for verdict in results.verdicts.values())
    print(f"{caught} of {len(results.sample)} caught, {100 * caught / len(results.sample):.0f} % ({results.path})")
    return 0


if __name__ == "__main__":
    sys.exit(main())
