"""Writes Hearsay clients, and runs Hearsay campaigns from tests.

A client program passes a function to `serve`. A test calls `run`. See docs/reference/libraries.md in Hearsay's repository.
"""

import json
import os
import subprocess
import sys
import threading
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, fields
from typing import Any, NoReturn

# A request that Hearsay has given up on occupies its thread until the driver's timeout expires.
_MAX_THREADS = 256
_READS = ("read", "read-local", "scan")


@dataclass(frozen=True)
class Request:
    """An operation that Hearsay asks the client to perform on one node. The client protocol defines the fields."""

    id: int
    data: str
    op: str
    node: str
    address: str
    client: int = 0
    key: str = ""
    value: Any = None
    level: str = ""
    read_level: str = ""
    write_level: str = ""
    zone: str = ""
    isolation: str = ""
    lease_ms: int = 0
    page_rows: int = 0
    statement: str = ""
    key_number: int = 0

    @staticmethod
    def parse(line: str) -> "Request":
        """Reads one line of the client protocol."""
        given = json.loads(line)
        return Request(**{field.name: given[field.name] for field in fields(Request) if given.get(field.name) is not None})


@dataclass(frozen=True)
class Versioned:
    """The result of an operation, with the version that it read or wrote."""

    value: object
    version: int


class Failed(Exception):
    """The operation did not take effect and never will."""


class NotSent(Failed):
    """The request reached no server."""

    def __init__(self, reason: object) -> None:
        super().__init__(f"not-sent: {reason}")


class PreconditionFailed(Failed):
    """A `cas` found another value."""

    def __init__(self) -> None:
        super().__init__("precondition-failed")


class Unsupported(Failed):
    """The client does not implement the operation."""

    def __init__(self, request: Request) -> None:
        super().__init__(f"unsupported: this client does not support the operation `{request.op}` on `{request.data}`")


class Indeterminate(Exception):
    """The operation may have taken effect, or may do so later."""


class Corrupt(Exception):
    """The server answered successfully, but with a value that no client wrote."""

    def __init__(self, value: object) -> None:
        super().__init__(value.decode(errors="backslashreplace") if isinstance(value, bytes) else repr(value))


Handler = Callable[[Request], object]


def respond(handler: Handler, request: Request, errors: tuple[type[Exception], ...] = ()) -> str:
    """Runs the handler and returns the response as a line of JSON."""
    try:
        result = handler(request)
        if isinstance(result, Versioned):
            return json.dumps({"id": request.id, "ok": result.value, "version": result.version})
        return json.dumps({"id": request.id, "ok": result})
    except Corrupt as error:
        outcome, reason = "corrupt", str(error)
    except Failed as error:
        outcome, reason = "fail", str(error)
    except Indeterminate as error:
        outcome, reason = "unknown", str(error)
    except Exception as error:  # noqa: BLE001
        if not isinstance(error, (OSError, *errors)):
            traceback.print_exc()
        # A read has no effect, so a read without a result has failed.
        outcome, reason = "fail" if request.op in _READS else "unknown", f"{type(error).__name__}: {error}"
    return json.dumps({"id": request.id, outcome: reason})


def serve(handler: Handler, errors: tuple[type[Exception], ...] = ()) -> NoReturn:
    """Answers requests concurrently until standard input is closed, and then exits.

    The handler returns the result of the operation, or raises one of this module's exceptions. Any other exception
    makes a write indeterminate. `errors` lists the driver's exceptions. An exception that is neither one of these nor
    an `OSError` is a bug in the client, so its traceback goes to standard error. So does the output of `print`.
    """
    responses, sys.stdout = sys.stdout, sys.stderr
    lock = threading.Lock()

    def answer(request: Request) -> None:
        response = respond(handler, request, errors)
        with lock:
            print(response, file=responses, flush=True)

    workers = ThreadPoolExecutor(_MAX_THREADS)
    for line in sys.stdin:
        workers.submit(answer, Request.parse(line))
    # A normal exit would wait for workers that are blocked on an unreachable node.
    os._exit(0)


def run(*arguments: str | os.PathLike[str]) -> None:
    """Runs `hearsay run` with these arguments. Raises `AssertionError` with its output unless the run is as expected.

    The program is `$HEARSAY_BIN`, or else the `hearsay` on the `PATH`. In the run, `python3` is this interpreter.
    """
    __tracebackhide__ = True
    program = os.environ.get("HEARSAY_BIN", "hearsay")
    command = [program, "run", "--end-with", str(os.getpid()), *arguments]
    path = os.pathsep.join([os.path.dirname(sys.executable), *os.get_exec_path()])
    result = subprocess.run(
        command, env=os.environ | {"PATH": path}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace", check=False
    )
    if result.returncode != 0:
        raise AssertionError(f"hearsay exited with code {result.returncode}:\n{result.stdout}")
    print(result.stdout, end="")
