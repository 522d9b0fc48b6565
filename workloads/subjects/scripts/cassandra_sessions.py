"""Connects to single Cassandra nodes with Apache's driver, which must neither retry a request nor choose another node."""

import threading
from typing import Any
from weakref import WeakKeyDictionary

from cassandra import ConsistencyLevel  # type: ignore[import-untyped]
from cassandra.cluster import (  # type: ignore[import-untyped]
    EXEC_PROFILE_DEFAULT,
    Cluster,
    ExecutionProfile,
    NoHostAvailable,
)
from cassandra.policies import FallthroughRetryPolicy, WhiteListRoundRobinPolicy  # type: ignore[import-untyped]
from cassandra.query import SimpleStatement  # type: ignore[import-untyped]
from cassandra.timestamps import MonotonicTimestampGenerator  # type: ignore[import-untyped]
from hearsay import Failed

# The level that uses only the contacted node. The driver has no name for it.
NODE_LOCAL = 11
ConsistencyLevel.value_to_name[NODE_LOCAL] = "NODE_LOCAL"
CONNECT_TIMEOUT_SECONDS = 1.0


class Sessions:
    """One session for each node, which is replaced as soon as it has no connection."""

    def __init__(self, timeout_seconds: float, has_timestamps: bool = True, keyspace: str | None = None) -> None:
        self._keyspace = keyspace
        self._timeout_seconds = timeout_seconds
        # All sessions share one clock.
        self._timestamps = MonotonicTimestampGenerator(warn_on_drift=False) if has_timestamps else None
        self._sessions: dict[str, Any] = {}
        self._locks: dict[str, threading.Lock] = {}
        self._prepared: WeakKeyDictionary[Any, dict[str, Any]] = WeakKeyDictionary()

    def execute(self, address: str, query: Any, values: tuple[object, ...] = (), **options: int | None) -> list[Any]:
        """Returns the rows of all pages. The query is a text or a bound statement, and the options are its attributes."""
        session = self._session(address)
        statement = SimpleStatement(query) if isinstance(query, str) else query
        for name, value in options.items():
            setattr(statement, name, value)
        try:
            return list(session.execute(statement, values))
        except NoHostAvailable:
            self._discard(address, session)
            raise

    def prepare(self, address: str, query: str) -> Any:
        """Returns the prepared statement of a query."""
        session = self._session(address)
        prepared = self._prepared.setdefault(session, {})
        if query not in prepared:
            try:
                prepared[query] = session.prepare(query)
            except Exception as error:
                raise Failed(f"not-sent: cannot prepare `{query}`: {error}") from error
        return prepared[query]

    def _session(self, address: str) -> Any:
        lock = self._locks.setdefault(address, threading.Lock())
        if not lock.acquire(timeout=CONNECT_TIMEOUT_SECONDS):
            raise Failed("not-sent: another request is still connecting")
        try:
            session = self._sessions.get(address)
            if session is not None and not any(pool["open_count"] for pool in session.get_pool_state().values()):
                self._discard(address, session)
                session = None
            if session is None:
                session = self._sessions[address] = self._connect(address)
            return session
        finally:
            lock.release()

    def _connect(self, address: str) -> Any:
        profile = ExecutionProfile(
            load_balancing_policy=WhiteListRoundRobinPolicy([address]),
            retry_policy=FallthroughRetryPolicy(),
            request_timeout=self._timeout_seconds,
        )
        cluster = Cluster(
            [address],
            execution_profiles={EXEC_PROFILE_DEFAULT: profile},
            protocol_version=4,
            connect_timeout=CONNECT_TIMEOUT_SECONDS,
            schema_metadata_enabled=False,
            token_metadata_enabled=False,
            timestamp_generator=self._timestamps,
            prepare_on_all_hosts=False,
        )
        try:
            session = cluster.connect(self._keyspace)
        except NoHostAvailable as error:
            raise Failed(f"not-sent: {next(iter(error.errors.values()), error)}") from error
        session.use_client_timestamp = self._timestamps is not None
        return session

    def _discard(self, address: str, session: Any) -> None:
        shut_down = session.cluster.shutdown
        if self._sessions.get(address) is session:
            self._sessions.pop(address, None)
            threading.Thread(target=shut_down, daemon=True).start()
