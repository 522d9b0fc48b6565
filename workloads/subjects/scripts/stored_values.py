"""Parses the values that the client programs of the shipped subjects read from their servers."""

import hashlib
import json
from typing import Any

from hearsay import Corrupt


def written_value(value: object) -> int | str:
    """Returns a stored value, or raises `Corrupt`. Clients write only integers and strings."""
    if isinstance(value, bool) or not isinstance(value, int | str):
        raise Corrupt(value)
    return value


def parse_stored(stored: bytes) -> int | str:
    """Parses a value that a client stored with `json.dumps`. Raises `Corrupt` for any other bytes."""
    try:
        value = written_value(json.loads(stored))
    except (Corrupt, RecursionError, ValueError) as error:
        raise Corrupt(stored) from error
    if json.dumps(value).encode() != stored:
        raise Corrupt(stored)
    return value


def document_value(document: dict[str, Any]) -> int | str:
    """Returns the field `value` of a document that exists, or raises `Corrupt`."""
    return written_value(document.get("value", document))


def document_elements(document: dict[str, Any]) -> list[int | str]:
    """Returns the list in the field `value` of a document that exists, or raises `Corrupt`."""
    if not isinstance(document.get("value"), list):
        raise Corrupt(document)
    return [written_value(element) for element in document["value"]]


def element_name(element: int | str) -> str:
    """Returns a name for a set element that fits into a URL. Only an integer is its own name."""
    return str(element) if isinstance(element, int) else f"sha256-{hashlib.sha256(element.encode()).hexdigest()}"
