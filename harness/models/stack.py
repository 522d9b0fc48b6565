#!/usr/bin/env python3
"""A stack, as a model for `hearsay check --model-program 'python3 stack.py' stack.edn`.

Copy it, and write `initial` and `step` anew; `serve` stays as it is.
"""

import json
import sys


def initial():
    """The object before any operation. A state is whatever JSON can say."""
    return []


def step(state, operation):
    """All states that are possible after an operation: none if it can't have returned what it did."""
    if operation["f"] == "push":
        return [state + [operation["value"]]]
    if operation["f"] == "pop":
        top = state[-1] if state else None
        # Who does not know how it ended may have got anything.
        if operation["ok"] and operation["result"] != top:
            return []
        return [state[:-1]]
    raise ValueError(f"a stack does not support the operation {operation['f']}")


def serve(initial, step):
    """Answers each line with a line, until there are no more."""
    for line in sys.stdin:
        question = json.loads(line)
        if "operations" in question:
            # Each operation gets a state of its own, so that a step may change it.
            state = json.dumps(question["state"])
            answer = [step(json.loads(state), operation) for operation in question["operations"]]
        else:
            answer = {"initial": initial()}
        print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    serve(initial, step)
