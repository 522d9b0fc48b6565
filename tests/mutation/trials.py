"""Runs the tests of a package and then simulated campaigns against a mutant. Each runs in a process with a CPU time limit."""

import itertools
import json
import os
import signal
import subprocess
import tempfile
import threading
from dataclasses import dataclass, field
from pathlib import Path

# A mutant may fill the memory as well as loop for ever.
MEMORY_KIB = 6 << 20
SEED = 1


class Stopped(Exception):
    """The measurement was interrupted."""


@dataclass(frozen=True)
class Ended:
    """How a process ended."""

    code: int
    processor_s: float
    timed_out: bool
    lines: list[str]


class Processes:
    """Starts processes that end with the measurement."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.running: set[int] = set()
        self.stopped = False

    def run(self, command: list, processor_s: float, **environment: str) -> Ended:
        """Runs a command until it ends."""
        limits = f'ulimit -v {MEMORY_KIB}; ulimit -t {int(processor_s) + 1}; exec "$0" "$@"'
        with self.lock:
            if self.stopped:
                raise Stopped
            process = subprocess.Popen(
                ["sh", "-c", limits, *map(str, command)],
                env={**os.environ, **environment},
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
                errors="replace",
                start_new_session=True,
            )
            self.running.add(process.pid)
        # Who waits for ever uses no processor time; the machine may be shared with others.
        watch = threading.Timer(10 * processor_s + 60, self.end, [process.pid])
        watch.start()
        lines = process.stdout.read().splitlines()
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        with self.lock:
            _, status, usage = os.wait4(process.pid, 0)
            self.running.discard(process.pid)
        process.returncode = os.waitstatus_to_exitcode(status)
        waited_too_long = not watch.is_alive()
        watch.cancel()
        process.stdout.close()
        # Nothing here sends SIGTERM: who ends a trial from outside ends the measurement, and has caught no mutant.
        if self.stopped or process.returncode == -signal.SIGTERM:
            raise Stopped
        used = usage.ru_utime + usage.ru_stime
        return Ended(process.returncode, used, used >= processor_s or waited_too_long, lines)

    def end(self, pid: int) -> None:
        """Ends one process, if it still runs."""
        with self.lock:
            if pid in self.running:
                os.killpg(pid, signal.SIGKILL)

    def stop(self) -> None:
        """Ends all, and starts no other."""
        with self.lock:
            self.stopped = True
            for pid in self.running:
                os.killpg(pid, signal.SIGKILL)


@dataclass(frozen=True)
class Test:
    """A test of the package, as it passes without a mutant."""

    program: Path
    name: str
    processor_s: float
    reached: frozenset[int]


@dataclass(frozen=True)
class Campaign:
    """A campaign with one seed, as it ends without a mutant."""

    name: str
    swarm: bool
    processor_s: float
    hash: str
    reached: frozenset[int]


@dataclass
class Verdict:
    """What a mutant met, and who caught it."""

    by: str | None = None
    said: str = ""
    processor_s: float = 0.0
    # Campaigns that ran its code, and those of them whose events were others than without it.
    campaigns: int = 0
    changed: list[str] = field(default_factory=list)


class Trials:
    """The programs, and how they behave without a mutant."""

    def __init__(self, tests: list[Path], hearsay: Path | None, campaigns: Path, processes: Processes, quick: bool) -> None:
        self.quick = quick
        self.tests, self.hearsay, self.processes = tests, hearsay, processes
        self.names = shipped(campaigns) if hearsay else []
        self.tests_by_time: list[Test] = []
        self.campaigns: list[Campaign] = []
        self.as_expected: dict[tuple[str, int], bool] = {}

    def try_without(self, run_each, say) -> None:
        """Runs everything without a mutant: all has to be as expected, and what it reaches is remembered."""
        listing = [(program, line) for program in self.tests for line in self.processes.run([program, "--list"], 10).lines]
        names = [(program, line.removesuffix(": test")) for program, line in listing if line.endswith(": test")]
        self.tests_by_time = sorted(run_each(self.test_without, names), key=lambda test: test.processor_s)
        seconds = sum(test.processor_s for test in self.tests_by_time)
        say(f"{len(names)} tests pass without a mutant, in {seconds:.0f} s of processor time")
        self.campaigns = sorted(filter(None, run_each(self.campaign_without, self.names)), key=lambda c: c.processor_s)

    def test_without(self, program_and_name: tuple[Path, str]) -> Test:
        """In a process of its own, which tells what this test alone reaches."""
        program, name = program_and_name
        with tempfile.NamedTemporaryFile() as reached:
            ended = self.run_test(program, name, None, 600, MUTANTS_REACHED=reached.name)
            if ended.code != 0:
                raise SystemExit(f"{name} fails without a mutant:\n" + "\n".join(ended.lines[-30:]))
            return Test(program, name, ended.processor_s, numbers(reached))

    def campaign_without(self, name_and_swarm: tuple[str, bool]) -> Campaign | None:
        """A campaign that takes too long for a minute with others, or isn't as expected, is left out."""
        name, swarm = name_and_swarm
        with tempfile.NamedTemporaryFile() as reached:
            ended = self.run_campaign(name, swarm, SEED, None, 30, MUTANTS_REACHED=reached.name)
            self.as_expected[name, SEED] = ended.code == 0
            if ended.code != 0:
                return None
            return Campaign(name, swarm, ended.processor_s, report(ended)["hash_of_all"], numbers(reached))

    def run_test(self, program: Path, name: str, mutant: int | None, processor_s: float, **environment: str) -> Ended:
        """Runs one of the package's tests."""
        # The same random cases each time, and none kept for the next mutant.
        cases = {"HEARSAY_SOAK": "0" if self.quick else "1", "PROPTEST_RNG_SEED": "1", "PROPTEST_DISABLE_FAILURE_PERSISTENCE": "1"}
        quick_to_fail = {"PROPTEST_MAX_SHRINK_ITERS": "0", "RUST_BACKTRACE": "0"}
        return self.processes.run([program, "--exact", name], processor_s, **cases, **quick_to_fail, **switch(mutant), **environment)

    def run_campaign(self, name: str, swarm: bool, seed: int, mutant: int | None, processor_s: float, **environment: str) -> Ended:
        """Runs one seed of a campaign."""
        with tempfile.TemporaryDirectory() as store:
            command = [self.hearsay, "run", name, "--sim", "--seed", seed, "--seeds", 1, "--jobs", 1, "--json"]
            command += ["--store", store] + ["--swarm"] * swarm
            return self.processes.run(command, processor_s, **switch(mutant), **environment)

    def meets_tests(self, mutant: int, budget_s: float) -> Verdict:
        """Tests that run the mutated code, quickest first, until one fails or the time is used up."""
        reaching = [test for test in self.tests_by_time if mutant in test.reached]
        verdict = Verdict(said=f"{len(reaching)} tests reach it")
        for test in reaching:
            if verdict.processor_s > budget_s:
                break
            ended = self.run_test(test.program, test.name, mutant, 5 * test.processor_s + 3)
            verdict.processor_s += ended.processor_s
            if ended.code != 0:
                verdict.by, verdict.said = "tests", test.name + ": timeout" * ended.timed_out
                break
        return verdict

    def meets_campaigns(self, mutant: int, budget_s: float) -> Verdict:
        """Campaigns that run the mutated code, quickest first, then with the next seeds, until the time is used up."""
        verdict = Verdict()
        reaching = [campaign for campaign in self.campaigns if mutant in campaign.reached]
        verdict.campaigns = len(reaching)
        for seed in itertools.count(SEED) if reaching else ():
            for campaign in reaching:
                if verdict.processor_s + campaign.processor_s > budget_s:
                    return verdict
                limit = 5 * campaign.processor_s + 10
                ended = self.run_campaign(campaign.name, campaign.swarm, seed, mutant, limit)
                verdict.processor_s += ended.processor_s
                if ended.code != 0 and self.is_as_expected(campaign, seed):
                    verdict.by, verdict.said = "campaign", f"{campaign.name} --seed {seed}: {outcome(ended)}"
                    return verdict
                if seed == SEED and ended.code == 0 and report(ended)["hash_of_all"] != campaign.hash:
                    verdict.changed.append(campaign.name)
        return verdict

    def is_as_expected(self, campaign: Campaign, seed: int) -> bool:
        """Whether it is without the mutant, too."""
        key = (campaign.name, seed)
        if key not in self.as_expected:
            self.as_expected[key] = self.run_campaign(campaign.name, campaign.swarm, seed, None, 120).code == 0
        return self.as_expected[key]


def shipped(campaigns: Path) -> list[tuple[str, bool]]:
    """The campaigns for clusters of the node, and whether they draw more than faults and operations."""
    texts = {path.stem: path.read_text() for path in sorted([*campaigns.glob("*.yaml"), *campaigns.glob("tests/*.yaml")])}
    return [(name, "\nswarm:" in text) for name, text in texts.items() if "\nsubject:" not in text]


def switch(mutant: int | None) -> dict[str, str]:
    """The environment that switches a mutant on."""
    return {} if mutant is None else {"MUTANT": str(mutant)}


def numbers(file) -> frozenset[int]:
    """The mutants that a program wrote down when it reached them."""
    return frozenset(map(int, Path(file.name).read_text().split()))


def report(ended: Ended) -> dict:
    """The JSON object that a campaign printed; empty: it died before."""
    return next((json.loads(line) for line in ended.lines if line.startswith('{"campaign"')), {})


def outcome(ended: Ended) -> str:
    """How a campaign ended, in a few words."""
    if ended.timed_out:
        return "timeout"
    return ", ".join(report(ended).get("findings", {})) or report(ended).get("outcome", f"ended with {ended.code}")
