#!/usr/bin/env python3
"""Replaces kubectl in the tests that have no cluster.

Each pod is a directory next to this script, in which the Job's real command runs. Only one pod fits
at a time. The variable MISHAP selects how the download from the first pod is damaged.
OCCUPIED_STORE names a store in which the names of the pods' runs are already taken. With EVICT,
the first pod is terminated after its first run, before the client has seen the pod.
With LOGIN, the first call and each `create` prompt the user. HANG is the end of an argument whose
call takes effect but does not return.
"""

import base64
import io
import json
import os
import signal
import subprocess
import sys
import tarfile
import time
from pathlib import Path
from typing import Any

CLUSTER = Path(__file__).parent
MISHAP = os.environ.get("MISHAP")


def load(kind: str) -> Any:
    return json.loads((CLUSTER / kind).read_text())


def start(pod: Path, index: int) -> subprocess.Popen[bytes]:
    (pod / "input").mkdir(parents=True)
    for name, content in load("Secret")["data"].items():
        (pod / "input" / name).write_bytes(base64.b64decode(content))
    command = load("Job")["spec"]["template"]["spec"]["containers"][0]["command"]
    environment = {"PATH": os.environ["PATH"], "JOB_COMPLETION_INDEX": str(index)}
    return subprocess.Popen(["timeout", "--foreground", "300", *command], cwd=pod, env=environment, stdout=subprocess.DEVNULL)


def evict_after_first_run(pod: Path) -> None:
    # The pod would inherit the signals that the client has blocked.
    signal.pthread_sigmask(signal.SIG_SETMASK, [])
    process = start(pod, 0)
    for _ in range(2000):
        if len(list(pod.glob("store/*/*/plan.yaml"))) > 1:
            break
        time.sleep(0.05)
    process.terminate()
    try:
        process.wait(1)
        (pod / "released").touch()
    except subprocess.TimeoutExpired:
        pass


def describe(pod: Path, index: int, **fields: str) -> Any:
    metadata = {"name": pod.name, "annotations": {"batch.kubernetes.io/job-completion-index": str(index)}, **fields}
    return {"metadata": metadata, "status": {"containerStatuses": [{"name": "hearsay", "state": {"running": {}}}]}}


def list_pods() -> list[Any]:
    evicted = CLUSTER / "pod-evicted"
    if "EVICT" in os.environ and not evicted.exists():
        evict_after_first_run(evicted)
    if evicted.exists() and not (evicted / "released").exists():
        return [describe(evicted, 0, deletionTimestamp="now")]

    for index in range(load("Job")["spec"]["completions"]):
        pod = CLUSTER / f"pod-{index}"
        if not pod.exists():
            start(pod, index)
        if not (pod / "released").exists():
            return [describe(pod, index)]
    return []


def damage(archive: bytes) -> bytes:
    if MISHAP == "truncated":
        return archive[:-4]
    entry = tarfile.TarInfo("../../../outside" if MISHAP == "parent" else "store")
    if MISHAP == "link":
        entry.type, entry.linkname = tarfile.SYMTYPE, str(CLUSTER)
    output = io.BytesIO()
    with tarfile.open(fileobj=output, mode="w:gz") as damaged:
        damaged.addfile(entry)
    return output.getvalue()


def log_in() -> None:
    print("user? ", end="", file=sys.stderr, flush=True)
    assert input() == "alice"
    Path("/dev/tty").write_text("code? ")
    with open("/dev/tty") as terminal:
        assert terminal.readline() == "1234\n"


# Like any Go program, kubectl unblocks SIGINT. The pods keep it blocked until they can handle it.
if "pods" not in sys.argv:
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGINT])
if "LOGIN" in os.environ and "config" not in sys.argv and not (CLUSTER / "Secret").exists():
    log_in()

match [word for word in sys.argv[1:] if not word.startswith("-")]:
    case ["config", "view"]:
        contexts = [{"name": "test", "context": {"user": "alice"}}]
        users = [{"name": "alice", "user": {"exec": {"command": "login"}}}] if "LOGIN" in os.environ else []
        print(json.dumps({"current-context": "test", "contexts": contexts, "users": users}))
    case ["create"]:
        source = sys.argv[-1].removeprefix("--filename=")
        manifest = json.loads(sys.stdin.read() if source == "-" else Path(source).read_text())
        manifest["metadata"]["uid"] = "the-uid"
        (CLUSTER / manifest["kind"]).write_text(json.dumps(manifest))
        print(json.dumps(manifest))
    case ["get", "pods"]:
        print(json.dumps({"items": list_pods()}))
    case ["get", "events"] | ["get" | "patch", "job", *_]:
        print("{}")
    case ["exec", name, *_]:
        printed = subprocess.check_output(sys.argv[sys.argv.index("--") + 1 :], cwd=CLUSTER / name)
        if sys.argv[-1].endswith("status"):
            with open(CLUSTER / "responses", "ab") as responses:
                responses.write(printed + b"\n")
        if store := os.environ.get("OCCUPIED_STORE"):
            for run in (CLUSTER / name).glob("store/small/*"):
                Path(store, "small", run.name).mkdir(parents=True, exist_ok=True)
        sys.stdout.buffer.write(damage(printed) if MISHAP and name == "pod-0" and sys.argv[-1].endswith("send") else printed)
    case ["delete", "job", _]:
        (CLUSTER / "Job").unlink()
        for directory in CLUSTER.glob("pod-*"):
            (directory / "released").touch()
    case words:
        sys.exit(f"unexpected command: {words}")

if "HANG" in os.environ and any(word.endswith(os.environ["HANG"]) for word in sys.argv):
    # An earlier second signal would count as a duplicate.
    time.sleep(1)
    (CLUSTER / "hanging").touch()
    time.sleep(300)
