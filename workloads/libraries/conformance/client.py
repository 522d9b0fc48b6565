"""A client that answers each request with the outcome that its key names."""

import dataclasses
import threading

import hearsay

released = threading.Event()


def handle(request: hearsay.Request) -> object:
    errors = {
        "failed": hearsay.Failed("why"),
        "not-sent": hearsay.NotSent("why"),
        "precondition": hearsay.PreconditionFailed(),
        "unsupported": hearsay.Unsupported(request),
        "indeterminate": hearsay.Indeterminate("why"),
        "corrupt": hearsay.Corrupt(b"why"),
        "error": OSError("why"),
        "bug": ZeroDivisionError("why"),
    }
    if request.key in errors:
        raise errors[request.key]
    if request.key == "wait":
        released.wait()
    if request.key == "release":
        released.set()
    if request.key == "fields":
        return dataclasses.astuple(request)[8:]
    print("noise")
    return hearsay.Versioned(request.value, 17) if request.key == "versioned" else request.value


hearsay.serve(handle)
