"""Runs a batch, and fails if the batch leaves something behind or if its memory grows.

Usage: python3 watch.py COMMAND...

The script adopts every orphan of the command. A namespace lives only as long as a process or a mount refers to it, so the
checks of processes and mounts also cover namespaces. Otherwise the script exits with the code of the command.
"""

import ctypes
import os
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from statistics import median

PR_SET_CHILD_SUBREAPER = 36
SAMPLE_INTERVAL_S = 0.5
# Processes that the batch has killed may need a moment to exit.
EXIT_WAIT_S = 2.0
# A batch keeps a summary of each run, and the allocator keeps some freed pages.
GROWTH_MAX = 1.25
SLACK_KIB = 8192


def mounts() -> set[str]:
    return set(Path("/proc/self/mountinfo").read_text().splitlines())


def own_memory_kib(pid: int) -> int | None:
    """Returns the resident memory of a process without its mapped files, or None once the process has exited."""
    for line in Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith("RssAnon:"):
            return int(line.split()[1])
    return None


def run(command: list[str], temporary: str) -> tuple[int, list[int]]:
    """Returns the exit code of the command and samples of its memory."""
    batch = subprocess.Popen(command, env={**os.environ, "TMPDIR": temporary})
    # Ctrl-C reaches the batch too, which then writes its reports.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, lambda *_: batch.terminate())

    samples = []
    while batch.poll() is None:
        if (memory := own_memory_kib(batch.pid)) is not None:
            samples.append(memory)
        time.sleep(SAMPLE_INTERVAL_S)
    return batch.returncode, samples


def end_orphans() -> list[str]:
    """Kills the adopted processes that still run, and returns their command lines."""
    time.sleep(EXIT_WAIT_S)
    commands = []
    for pid in Path(f"/proc/self/task/{os.getpid()}/children").read_text().split():
        if os.waitpid(int(pid), os.WNOHANG) == (0, 0):
            commands.append(Path(f"/proc/{pid}/cmdline").read_text(errors="replace").replace("\0", " "))
            os.kill(int(pid), signal.SIGKILL)
    return commands


def memory_growth(samples: list[int]) -> list[str]:
    """Compares the last quarter of the samples with the second quarter, which follows the warm-up."""
    quarter = len(samples) // 4
    if quarter == 0:
        return []
    early = median(samples[quarter : 2 * quarter])
    late = median(samples[-quarter:])
    print(f"memory of the batch: {early / 1024:.1f} MiB in the second quarter, and {late / 1024:.1f} MiB in the last")
    return ["the memory of the batch grew"] if late > early * GROWTH_MAX + SLACK_KIB else []


def main() -> int:
    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), "cannot adopt orphans")

    mounts_before = mounts()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as temporary:
        # Some nodes run as another user.
        os.chmod(temporary, 0o1777)
        code, samples = run(sys.argv[1:], temporary)
        problems = [f"the batch left a process: {command}" for command in end_orphans()]
        problems += [f"the batch left a mount: {mount}" for mount in sorted(mounts() - mounts_before)]
        problems += [f"the batch left a temporary file: {name}" for name in sorted(os.listdir(temporary))]
    problems += memory_growth(samples)

    for problem in problems:
        print(f"error: {problem}", file=sys.stderr)
    return code or int(bool(problems))


if __name__ == "__main__":
    sys.exit(main())
