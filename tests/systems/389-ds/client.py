"""The client of the `389-ds` subject.

    client.py ATTRIBUTE attribute|entry

A key is the entry cn=KEY,o=test. A register is the entry's ATTRIBUTE, and a set is its multi-valued
attribute `description`. The second argument selects what a delete removes.
"""

import json
import sys
from collections import defaultdict
from typing import Any

import ldap  # type: ignore[import-not-found]
from admin import SUFFIX, add, connect
from hearsay import Corrupt, Failed, Request, Unsupported, serve
from stored_values import parse_stored  # type: ignore[import-not-found]

ATTRIBUTE, DELETE = sys.argv[1:]
TIMEOUT_SECONDS = 1.8
# The server returns these errors before it changes anything.
REJECTIONS = (ldap.NO_SUCH_OBJECT, ldap.NO_SUCH_ATTRIBUTE, ldap.ALREADY_EXISTS, ldap.REFERRAL)

idle_connections: defaultdict[str, list[Any]] = defaultdict(list)


def read(connection: Any, key: str, attribute: str) -> list[object]:
    """Returns the values of an attribute. The search fails on a server that lacks the suffix."""
    entries = connection.search_s(SUFFIX, ldap.SCOPE_ONELEVEL, f"(cn={key})", [attribute])
    return [parse_stored(value) for _, entry in entries for value in entry.get(attribute, [])]


def store(connection: Any, dn: str, mode: int, attribute: str, value: object) -> None:
    """Modifies an attribute, or creates the entry if it is absent."""
    try:
        connection.modify_s(dn, [(mode, attribute, json.dumps(value).encode())])
    except ldap.NO_SUCH_OBJECT:
        add(connection, dn, objectClass="device|extensibleObject", **{attribute: json.dumps(value)})


def execute(connection: Any, request: Request) -> object:
    dn = f"cn={request.key},{SUFFIX}"
    match request.data, request.op:
        case "register", "read" | "read-local":
            values = read(connection, request.key, ATTRIBUTE)
            if len(values) <= 1:
                return values[0] if values else None
            # Every write replaces all values, so no order of the writes leaves two.
            if request.op == "read":
                raise Corrupt(values)
            return values
        case "register", "write":
            store(connection, dn, ldap.MOD_REPLACE, ATTRIBUTE, request.value)
        case "register", "delete" if DELETE == "entry":
            connection.delete_s(dn)
        case "register", "delete":
            connection.modify_s(dn, [(ldap.MOD_REPLACE, ATTRIBUTE, None)])
        case "set", "read":
            return read(connection, request.key, "description")
        case "set", "add":
            store(connection, dn, ldap.MOD_ADD, "description", request.value)
        case "set", "remove":
            connection.modify_s(dn, [(ldap.MOD_DELETE, "description", json.dumps(request.value).encode())])
        case _:
            raise Unsupported(request)
    return None


def handle(request: Request) -> object:
    idle = idle_connections[request.address]
    try:
        connection = idle.pop()
    except IndexError:
        try:
            connection = connect(request.address, TIMEOUT_SECONDS)
        except ldap.LDAPError as error:
            raise Failed(f"cannot connect: {error!r}") from error

    try:
        result = execute(connection, request)
    except REJECTIONS as error:
        idle.append(connection)
        raise Failed(type(error).__name__) from error
    except ldap.LDAPError:
        # The other connections to this node are probably broken too.
        idle.clear()
        raise
    idle.append(connection)
    return result


serve(handle, (ldap.LDAPError,))
