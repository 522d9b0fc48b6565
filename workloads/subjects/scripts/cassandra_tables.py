"""Reads the user's schema file, and converts between Hearsay's values and the columns of the user's tables."""

import json
import re
import uuid
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path
from typing import Any

from cassandra.util import SortedSet  # type: ignore[import-untyped]
from hearsay import Corrupt, Failed, Request
from stored_values import parse_stored

QUOTED = r"""'(?:[^']|'')*'|"(?:[^"]|"")*"|\$\$.*?\$\$"""
COMMENT = r"--[^\n]*|//[^\n]*|/\*.*?\*/"
NAME = r'(\w+|"[^"]+")'
NAMES_KEYSPACE = re.compile(rf"(?:USE|(?:CREATE|ALTER)\s+(?:KEYSPACE|SCHEMA)(?:\s+IF\s+NOT\s+EXISTS)?)\s+{NAME}", re.IGNORECASE)
QUALIFIES_NAME = re.compile(rf"CREATE\s+(?:TABLE|TYPE)(?:\s+IF\s+NOT\s+EXISTS)?\s+{NAME}\.", re.IGNORECASE)
TEXTS = ("ascii", "text", "varchar")
INTEGERS = ("bigint", "counter", "decimal", "int", "smallint", "varint")


@dataclass(frozen=True)
class Statement:
    """A statement of a schema file."""

    line: int
    # The keyspace of the names without one, as it is written in CQL.
    keyspace: str
    # The text is empty if the statement only defines or selects its keyspace.
    text: str


def read_schema(path: str) -> list[Statement]:
    """Returns the statements of a schema file. An empty path stands for no file."""
    source = Path(path).read_text(encoding="utf-8-sig") if path else ""
    statements = []
    keyspace = "hearsay"
    text = ""
    line = 1
    for token in re.finditer(rf"({COMMENT})|{QUOTED}|\w+|.", source + "\n;", re.DOTALL):
        if not text.strip():
            line = source.count("\n", 0, token.start()) + 1
        is_in_batch = token[0] == ";" and re.match(r"\s*BEGIN\b(?!.*APPLY\s+BATCH)", text, re.IGNORECASE | re.DOTALL)
        if token[0] != ";" or is_in_batch:
            text += " " if token[1] else token[0]
            continue
        text = text.strip()
        if named := NAMES_KEYSPACE.match(text) or QUALIFIES_NAME.match(text):
            keyspace = named[1]
        if text:
            statements.append(Statement(line, keyspace, "" if NAMES_KEYSPACE.match(text) else text))
        text = ""
    return statements


def keyspace_name(written: str) -> str:
    """Returns the name of a keyspace as the server stores it."""
    return written.strip('"') if written.startswith('"') else written.lower()


def is_conditional(statement: str) -> bool:
    """Returns whether a statement is a lightweight transaction."""
    return re.search(r"\bIF\b", re.sub(f"{COMMENT}|{QUOTED}", " ", statement, flags=re.DOTALL), re.IGNORECASE) is not None


def parameter(request: Request, name: str, column: Any) -> object:
    """Returns the value of the parameter `name` for the driver's type of its column."""
    kind = column.typename
    if kind in ("list", "set"):
        return [parameter(request, name, column.subtypes[0])]
    if name == "key" and kind in (*TEXTS, "blob"):
        return request.key.encode() if kind == "blob" else request.key
    if name == "key" and kind in ("uuid", "timeuuid"):
        return uuid.UUID(int=request.key_number, version=4 if kind == "uuid" else 1)
    value = request.value[name == "value"] if request.op == "cas" else request.value
    if kind in INTEGERS:
        return request.key_number if name == "key" else value
    if kind in (*TEXTS, "blob"):
        return json.dumps(value).encode() if kind == "blob" else json.dumps(value)
    raise Failed(f"not-sent: `:{name}` has the type {kind}; use a column of text, of integers or of bytes")


def values_of(rows: list[Any]) -> list[int | str]:
    """Returns the values in the first column. A collection stands for its elements."""
    cells = [row[0] for row in rows if row[0] is not None]
    return [value_of(item) for cell in cells for item in (cell if isinstance(cell, list | SortedSet) else [cell])]


def value_of(cell: object) -> int | str:
    if isinstance(cell, str | bytes):
        return parse_stored(cell.encode() if isinstance(cell, str) else cell)
    if isinstance(cell, bool) or not isinstance(cell, int | Decimal) or cell != int(cell):
        raise Corrupt(cell)
    return int(cell)
