"""Reports uncaught exceptions and test results to Hearsay. `events.rs` defines the format.

Python imports this module at startup. It extends a library only after the program has imported that library.
"""

from __future__ import annotations

import atexit
import os
import sys
import time
from collections.abc import Callable
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import module_from_spec
from typing import Any

DIRECTORY = os.environ.get("HEARSAY_RESULTS")
MESSAGE_CHARS_MAX = 4000
# These exceptions show that the test itself is broken.
BROKEN = (ImportError, NameError, SyntaxError)

reported: set[tuple[str, str]] = set()


def report(event: str, name: str = "", message: str = "") -> None:
    """Appends an event, unless this process has already reported it."""
    if (event, name) in reported:
        return
    reported.add((event, name))
    # The module `json` is not used, because a program can have its own module of that name.
    fields = f'"event": "{event}", "name": {quote(name)}, "message": {quote(message)}, "time": {now()}'
    try:
        with open_file(f"{DIRECTORY}/events", "ab", buffering=0) as file:
            file.write(f"{{{fields}}}\n".encode(errors="replace"))
    except OSError:
        pass  # The directory is removed when the main process has ended.


# A test can replace these functions with mocks. Libraries that freeze the time also search the modules for `time.time`.
open_file = open


def now(clock: Callable[[int], float] = time.clock_gettime) -> float:
    return clock(time.CLOCK_REALTIME)


def quote(text: str) -> str:
    return '"' + "".join(f"\\u{ord(it):04x}" if it < " " or it in '"\\' else it for it in text[:MESSAGE_CHARS_MAX]) + '"'


def describe(error: BaseException) -> str:
    return f"{type(error).__name__}: {error}".rstrip(": ")


def find_assertion(error: BaseException | None, depth: int = 10) -> BaseException | None:
    """Returns the failed assertion that an exception is, wraps or contains."""
    if error is None or depth == 0:
        return None
    if isinstance(error, AssertionError):
        return error
    members = getattr(error, "exceptions", None)
    inner = (error.__cause__, *(members if isinstance(members, tuple) else ()))
    return next(filter(None, (find_assertion(it, depth - 1) for it in inner)), None)


def report_worker(error: BaseException | None) -> None:
    if isinstance(error, Exception):
        failure = find_assertion(error)
        report("worker-failed" if failure else "worker-crashed", message=describe(failure or error))


def report_exit() -> None:
    # Python sets this attribute for an uncaught exception. pytest also sets it for a failed test.
    error = getattr(sys, "last_value", None)
    if isinstance(error, Exception) and ("suite", "") not in reported:
        report("asserted" if find_assertion(error) else "crashed", message=describe(error))
    elif sys.argv[:1] == ["-m"]:
        report("crashed", message="Python did not find the module after -m")
    else:
        report("exited")


def before(owner: Any, method: str, observe: Callable[..., None]) -> None:
    """Passes the positional arguments of each call of a method to `observe` first."""
    original = getattr(owner, method, None)
    if original is None:
        return

    def wrapper(*arguments: Any, **options: Any) -> Any:
        observe(*arguments)
        return original(*arguments, **options)

    setattr(owner, method, wrapper)


def extend_threading(module: Any) -> None:
    before(module, "excepthook", lambda arguments: report_worker(arguments.exc_value))


def extend_multiprocessing(module: Any) -> None:
    def in_child(process: Any, *_: Any) -> None:
        run = process.run

        def observed_run() -> None:
            try:
                run()
            except Exception as error:
                report_worker(error)
                raise

        process.run = observed_run

    before(module.BaseProcess, "_bootstrap", in_child)


def extend_asyncio(module: Any) -> None:
    # Client libraries abandon tasks with connection errors and continue to work, so only assertions count.
    def observe(record: Any) -> bool:
        report_worker(find_assertion(record.exc_info[1]) if record.exc_info else None)
        return True

    module.logger.addFilter(observe)


def extend_unittest(module: Any) -> None:
    def failed(_: Any, test: Any, error: Any) -> None:
        functions = set()
        trace = error[2]
        while trace:
            functions.add(trace.tb_frame.f_code.co_name)
            trace = trace.tb_next
        # The loader represents a module that it cannot import as a test.
        is_in_test = type(test).__module__ not in ("unittest.loader", "unittest.suite") and not functions & {
            "_callSetUp",
            "_callTearDown",
            "_callCleanup",
        }
        is_failure = find_assertion(error[1]) or (is_in_test and not isinstance(error[1], BROKEN))
        report("failed" if is_failure else "error", test.id(), describe(error[1]))

    result = module.TestResult
    before(result, "startTestRun", lambda _: report("suite"))
    before(result, "startTest", lambda _, test: report("began", test.id()))
    before(result, "stopTest", lambda _, test: report("finished", test.id()))
    before(result, "addSuccess", lambda _, test: report("passed", test.id()))
    before(result, "addSkip", lambda _, test, *__: report("skipped", test.id()))
    before(result, "addFailure", failed)
    before(result, "addError", failed)
    before(result, "addSubTest", lambda this, test, _, error: failed(this, test, error) if error else None)


class PytestPlugin:
    def __init__(self) -> None:
        self.errors: dict[tuple[str, str], BaseException | None] = {}

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        report("began", nodeid)

    def pytest_runtest_logfinish(self, nodeid: str) -> None:
        report("finished", nodeid)

    def pytest_collectreport(self, report: Any) -> None:
        self.add(report)

    def pytest_runtest_makereport(self, item: Any, call: Any) -> None:
        self.errors[item.nodeid, call.when] = call.excinfo and call.excinfo.value

    def pytest_runtest_logreport(self, report: Any) -> None:
        # Under pytest-xdist, only the worker knows the exception.
        if not hasattr(report, "worker_id"):
            self.add(report)

    def pytest_runtest_call(self) -> None:
        # pytest replaces the hook for the exceptions of threads.
        threading = sys.modules["threading"]
        if getattr(getattr(threading, "excepthook", None), "__module__", None) != __name__:
            extend_threading(threading)

    def add(self, result: Any) -> None:
        error = self.errors.pop((result.nodeid, result.when), None)
        if result.failed:
            is_failure = find_assertion(error) or (result.when == "call" and not isinstance(error, BROKEN))
            details = [line[1:].strip() for line in result.longreprtext.splitlines() if line.startswith("E ")]
            report("failed" if is_failure else "error", result.nodeid, "\n".join(details) or result.longreprtext.rpartition("\n")[2])
        elif result.passed and not hasattr(result, "context") and ("skipped", result.nodeid) in reported:
            pass  # A test passes even if it skips all its subtests. A subtest has a context and reports its own pass.
        elif result.skipped or (result.passed and result.when == "call"):
            report(result.outcome, result.nodeid)


def extend_pytest(module: Any) -> None:
    def start(config: Any, *_: Any) -> None:
        report("suite")
        config.pluginmanager.register(PytestPlugin())

    before(module.Config, "parse", start)


def extend_locust(module: Any) -> None:
    def on_request(request_type: str = "", name: str = "", exception: Any = None, response: Any = None, **_: Any) -> None:
        if exception is None:
            report("request-passed")
        elif isinstance(exception, module.exception.CatchResponseError) and 0 < (getattr(response, "status_code", 0) or 0) < 400:
            report("failed", f"{request_type} {name}", str(exception))
        elif isinstance(exception, AssertionError):
            report("failed", f"{request_type} {name}", describe(exception))
        else:
            report("request-failed")

    def on_error(user_instance: Any, exception: BaseException, tb: Any, **_: Any) -> None:
        while tb.tb_next and tb.tb_frame.f_globals.get("__name__", "").startswith("locust."):
            tb = tb.tb_next
        task = f"{type(getattr(user_instance, 'user', user_instance)).__name__}.{tb.tb_frame.f_code.co_name}"
        report("failed" if find_assertion(exception) else "error", task, describe(exception))

    module.events.init.add_listener(lambda **_: report("load"))
    module.events.request.add_listener(on_request)
    module.events.user_error.add_listener(on_error)
    # Faults make the requests of a driver fail.
    if os.environ.get("HEARSAY_DRIVER") != "0":
        os.environ.setdefault("LOCUST_EXIT_CODE_ON_ERROR", "0")


EXTENSIONS: dict[str, Callable[[Any], None]] = {
    "threading": extend_threading,
    "multiprocessing.process": extend_multiprocessing,
    "asyncio.log": extend_asyncio,
    "unittest.result": extend_unittest,
    "_pytest.config": extend_pytest,
    "locust": extend_locust,
}


class Finder:
    """Applies an extension when its module has been executed."""

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> ModuleSpec | None:
        spec = PathFinder.find_spec(name, path, target) if name in EXTENSIONS else None
        loader: Any = spec and spec.loader
        if not hasattr(loader, "exec_module"):
            return None
        execute = loader.exec_module

        def execute_and_extend(module: Any) -> None:
            execute(module)
            if module.__name__ == name:
                EXTENSIONS[name](module)

        loader.exec_module = execute_and_extend
        return spec


def install() -> None:
    if DIRECTORY:
        report("hooked")
        atexit.register(report_exit)
        sys.meta_path.insert(0, Finder())
        for name in EXTENSIONS.keys() & sys.modules.keys():
            EXTENSIONS[name](sys.modules[name])

    # This module hides the `sitecustomize` of the installation.
    hidden = PathFinder.find_spec(__name__, [entry for entry in sys.path if entry != os.path.dirname(__file__)])
    if hidden and hidden.loader:
        hidden.loader.exec_module(module_from_spec(hidden))


install()
