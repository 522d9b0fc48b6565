"""A Raft store of append-only lists, with a write-ahead log, snapshots and state transfer.

Usage: server.py ADDRESS MEMBERS DIRECTORY

Peers exchange JSON datagrams, and clients send JSON lines over TCP. Every node answers from its own
copy of the data, so clients can see a replica that has diverged. Any disk error ends the process.
"""

import json
import os
import random
import selectors
import socket
import sys
import time
import zlib
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

PORT = 7000
HEARTBEAT_SECONDS = 0.1
ELECTION_SECONDS = (0.4, 0.8)
SNAPSHOT_ENTRIES = 100
BATCH_ENTRIES = 50
CHUNK_BYTES = 4096

Message = dict[str, Any]
Transaction = list[list[Any]]
Reply = Callable[[Message], None]


class Entry(NamedTuple):
    term: int
    request: str
    transaction: Transaction


class Read(NamedTuple):
    """A read that may be served at `position` once a majority has answered `probe`."""

    origin: str
    request: str
    position: int
    probe: int


def log(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def encode(value: Any) -> bytes:
    body = json.dumps(value, separators=(",", ":")).encode()
    return b"%08x %s\n" % (zlib.crc32(body), body)


def decode(data: bytes) -> list[Any]:
    """Returns the records before the first damaged or incomplete one."""
    records = []
    for line in data.split(b"\n")[:-1]:
        if line[:9] != b"%08x " % zlib.crc32(line[9:]):
            break
        records.append(json.loads(line[9:]))
    return records


def write_all(descriptor: int, data: bytes) -> None:
    while data:
        data = data[os.write(descriptor, data) :]


def read_file(name: str, default: Any) -> list[Any]:
    """Returns the records of a file, or only `default` if the file does not exist."""
    try:
        with open(name, "rb") as file:
            records = decode(file.read())
    except FileNotFoundError:
        return [default]
    if not records:
        sys.exit(f"fatal: {name} is damaged")
    return records


def write_file(name: str, data: bytes) -> None:
    descriptor = os.open(name, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
    try:
        write_all(descriptor, data)
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def sync_directory() -> None:
    descriptor = os.open(".", os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def replace_file(name: str, data: bytes) -> None:
    write_file(f"{name}.tmp", data)
    os.replace(f"{name}.tmp", name)
    sync_directory()


class Storage:
    """The files `vote`, `snapshot` and `wal` in the working directory.

    The first record of `wal` holds the index and term that precede its entries. Each other record
    holds an entry, and replaces all earlier entries from its index on.
    """

    def __init__(self) -> None:
        # The previous process may have died between a rename and its sync.
        sync_directory()
        self.wal: int | None = None
        self.term, self.vote = read_file("vote", [0, None])[0]
        index, term, lists = read_file("snapshot", [0, 0, {}])[0]
        self.snapshot = encode([index, term, lists])
        self.base: int
        self.base_term: int
        (self.base, self.base_term), *records = read_file("wal", [0, 0])
        if self.base > index:
            sys.exit(f"fatal: the snapshot ends at {index}, but the log starts after {self.base}")
        self.entries: list[Entry] = []
        for position, *fields in records:
            self.entries[position - self.base - 1 :] = [Entry(*fields)]
        self.drop_through(index, term)
        # This removes a torn tail, and makes records durable that were only in the page cache.
        self.rewrite_wal()
        log(f"recovered entries {self.base} to {self.last} in term {self.term}")

    @property
    def last(self) -> int:
        return self.base + len(self.entries)

    def term_at(self, index: int) -> int:
        return self.base_term if index == self.base else self.entries[index - self.base - 1].term

    def save_vote(self, term: int, vote: str | None) -> None:
        replace_file("vote", encode([term, vote]))
        self.term, self.vote = term, vote

    def append(self, first: int, entries: list[Entry]) -> None:
        assert self.wal is not None
        write_all(self.wal, b"".join(encode([index, *entry]) for index, entry in enumerate(entries, first)))
        os.fsync(self.wal)
        self.entries[first - self.base - 1 :] = entries

    def save_snapshot(self, index: int, term: int, lists: dict[str, list[int]]) -> None:
        self.snapshot = encode([index, term, lists])
        replace_file("snapshot", self.snapshot)
        self.drop_through(index, term)
        self.rewrite_wal()

    def drop_through(self, index: int, term: int) -> None:
        """Forgets the entries that a snapshot covers or contradicts."""
        agrees = index <= self.last and self.term_at(index) == term
        self.entries = self.entries[index - self.base :] if agrees else []
        self.base, self.base_term = index, term

    def wal_contents(self) -> bytes:
        records = [[index, *entry] for index, entry in enumerate(self.entries, self.base + 1)]
        return b"".join(map(encode, [[self.base, self.base_term], *records]))

    def rewrite_wal(self) -> None:
        replace_file("wal", self.wal_contents())
        self.open_wal()

    def open_wal(self) -> None:
        if self.wal is not None:
            os.close(self.wal)
        self.wal = os.open("wal", os.O_WRONLY | os.O_APPEND)


class Node:
    """The protocol. It tolerates lost, duplicated and reordered messages."""

    def __init__(self, name: str, members: list[str], transmit: Callable[[str, Message], None]) -> None:
        self.name = name
        self.peers = [member for member in members if member != name]
        self.majority = len(members) // 2 + 1
        self.transmit = transmit
        self.storage = Storage()
        self.applied, _, self.lists = decode(self.storage.snapshot)[0]
        self.waiting: dict[str, tuple[Transaction, Reply]] = {}
        self.readable: dict[str, int] = {}
        self.forget_term()
        self.postpone_election()

    def forget_term(self) -> None:
        self.leader: str | None = None
        self.votes: set[str] = set()
        self.sent: dict[str, int] = {}
        self.matched = dict.fromkeys(self.peers, 0)
        self.probe = 0
        self.probed = dict.fromkeys(self.peers, 0)
        self.reads: list[Read] = []
        self.proposed: set[str] = set()
        self.incoming_index = 0
        self.incoming: dict[int, str] = {}

    def send(self, to: str, kind: str, **fields: Any) -> None:
        message = {"kind": kind, "sender": self.name, "term": self.storage.term, **fields}
        if to == self.name:
            self.receive(message)
        else:
            self.transmit(to, message)

    def receive(self, message: Message) -> None:
        kind, term = message.pop("kind"), message.pop("term")
        if term > self.storage.term:
            self.storage.save_vote(term, None)
            self.forget_term()
        if term == self.storage.term:
            getattr(self, f"on_{kind}")(**message)

    def tick(self) -> None:
        if self.leader == self.name:
            self.postpone_election()
            for peer in self.peers:
                if self.sent[peer] < self.storage.base:
                    self.send_snapshot(peer)
                self.replicate(peer)
        elif time.monotonic() > self.election_at:
            self.start_election()

    # Elections

    def postpone_election(self) -> None:
        self.election_at = time.monotonic() + random.uniform(*ELECTION_SECONDS)

    def log_end(self) -> list[int]:
        return [self.storage.term_at(self.storage.last), self.storage.last]

    def start_election(self) -> None:
        self.storage.save_vote(self.storage.term + 1, self.name)
        self.forget_term()
        self.postpone_election()
        log(f"candidate in term {self.storage.term}")
        for peer in self.peers:
            self.send(peer, "candidacy", log_end=self.log_end())
        self.on_vote(self.name)

    def on_candidacy(self, sender: str, log_end: list[int]) -> None:
        if self.storage.vote in (None, sender) and log_end >= self.log_end():
            self.storage.save_vote(self.storage.term, sender)
            self.postpone_election()
            self.send(sender, "vote")
            log(f"voted for {sender} in term {self.storage.term}")

    def on_vote(self, sender: str) -> None:
        self.votes.add(sender)
        # A node that has restarted lacks its own vote, so it never leads the same term twice.
        if self.leader is None and self.name in self.votes and len(self.votes) >= self.majority:
            log(f"leader in term {self.storage.term}")
            self.leader = self.name
            self.sent = dict.fromkeys(self.peers, self.storage.last)
            self.on_propose(self.name, "", [])

    # Replication

    def on_propose(self, sender: str, request: str, transaction: Transaction) -> None:
        if self.leader == self.name and request not in self.proposed:
            self.proposed.add(request)
            self.storage.append(self.storage.last + 1, [Entry(self.storage.term, request, transaction)])
            self.broadcast()

    def broadcast(self) -> None:
        for peer in self.peers:
            self.replicate(peer)

    def replicate(self, peer: str) -> None:
        after = self.sent[peer]
        if after >= self.storage.base:
            entries = self.storage.entries[after - self.storage.base :][:BATCH_ENTRIES]
            self.sent[peer] += len(entries)
            previous = [after, self.storage.term_at(after)]
            self.send(peer, "append", previous=previous, entries=entries, commit=self.applied, probe=self.probe)

    def on_append(self, sender: str, previous: list[int], entries: list[Any], commit: int, probe: int) -> None:
        self.leader = sender
        self.postpone_election()
        storage, (after, term) = self.storage, previous
        if not storage.base <= after <= storage.last or storage.term_at(after) != term:
            self.send(sender, "rejected", retry_after=storage.last if after > storage.last else self.applied)
            return
        end = after + len(entries)
        new = [Entry(*fields) for fields in entries]
        while new and after < storage.last and storage.term_at(after + 1) == new[0].term:
            after, new = after + 1, new[1:]
        if new:
            storage.append(after + 1, new)
        self.send(sender, "appended", end=end, probe=probe)
        self.apply_through(min(commit, end))

    def on_rejected(self, sender: str, retry_after: int) -> None:
        if self.leader == self.name:
            self.sent[sender] = min(retry_after, self.storage.last)

    def on_appended(self, sender: str, end: int, probe: int) -> None:
        if self.leader != self.name:
            return
        self.probed[sender] = max(self.probed[sender], probe)
        self.release_reads()
        self.matched[sender] = max(self.matched[sender], end)
        commit = sorted([self.storage.last, *self.matched.values()])[-self.majority]
        if commit > self.applied and self.storage.term_at(commit) == self.storage.term:
            self.apply_through(commit)
            self.broadcast()

    def apply_through(self, commit: int) -> None:
        while self.applied < commit:
            entry = self.storage.entries[self.applied - self.storage.base]
            self.applied += 1
            self.execute(entry.request, entry.transaction)
        self.serve_reads()
        if self.applied - self.storage.base >= SNAPSHOT_ENTRIES:
            log(f"taking a snapshot at {self.applied}")
            self.storage.save_snapshot(self.applied, self.storage.term_at(self.applied), self.lists)

    # State transfer

    def send_snapshot(self, peer: str) -> None:
        log(f"sending the snapshot at {self.storage.base} to {peer}")
        text = self.storage.snapshot.decode()
        chunks = [text[start : start + CHUNK_BYTES] for start in range(0, len(text), CHUNK_BYTES)]
        for number, chunk in enumerate(chunks):
            self.send(peer, "chunk", index=self.storage.base, number=number, count=len(chunks), chunk=chunk)
        self.sent[peer] = self.storage.base

    def on_chunk(self, sender: str, index: int, number: int, count: int, chunk: str) -> None:
        if index <= self.applied:
            return
        if index != self.incoming_index:
            self.incoming_index, self.incoming = index, {}
        self.incoming[number] = chunk
        if len(self.incoming) == count:
            log(f"installing the snapshot at {index} from {sender}")
            data = "".join(self.incoming[part] for part in range(count)).encode()
            self.applied, term, self.lists = decode(data)[0]
            self.storage.save_snapshot(index, term, self.lists)

    # Clients

    def submit(self, transaction: Transaction, reply: Reply) -> None:
        if self.leader is None:
            reply({"fail": "no leader"})
            return
        request = os.urandom(8).hex()
        self.waiting[request] = (transaction, reply)
        if all(action == "r" for action, _, _ in transaction):
            self.send(self.leader, "read", request=request)
        else:
            self.send(self.leader, "propose", request=request, transaction=transaction)

    def on_read(self, sender: str, request: str) -> None:
        if self.leader == self.name:
            # A new leader does not know yet how much of its log is committed.
            is_current = self.storage.term_at(self.applied) == self.storage.term
            position = self.applied if is_current else self.storage.last
            self.probe += 1
            self.reads.append(Read(sender, request, position, self.probe))
            self.broadcast()

    def release_reads(self) -> None:
        confirmed = sorted([self.probe, *self.probed.values()])[-self.majority]
        while self.reads and self.reads[0].probe <= confirmed:
            read = self.reads.pop(0)
            self.send(read.origin, "readable", request=read.request, position=read.position)

    def on_readable(self, sender: str, request: str, position: int) -> None:
        if request in self.waiting:
            self.readable[request] = position
            self.serve_reads()

    def serve_reads(self) -> None:
        for request, position in list(self.readable.items()):
            if position <= self.applied:
                del self.readable[request]
                self.execute(request, self.waiting[request][0])

    def execute(self, request: str, transaction: Transaction) -> None:
        results = []
        for action, key, value in transaction:
            if action == "append":
                self.lists.setdefault(key, []).append(value)
            results.append([action, key, list(self.lists.get(key, [])) if action == "r" else value])
        if request in self.waiting:
            _, reply = self.waiting.pop(request)
            reply({"ok": results})


class Server:
    """Connects a node to its sockets and its timer."""

    def __init__(self, address: str, members: list[str]) -> None:
        self.node = Node(address, members, self.transmit)
        self.datagrams = socket.socket(type=socket.SOCK_DGRAM)
        self.datagrams.bind((address, PORT))
        self.buffers: dict[socket.socket, bytes] = {}
        self.selector = selectors.DefaultSelector()
        self.selector.register(self.datagrams, selectors.EVENT_READ, self.read_peer)
        self.selector.register(socket.create_server((address, PORT)), selectors.EVENT_READ, self.accept)

    def transmit(self, to: str, message: Message) -> None:
        with suppress(OSError):
            self.datagrams.sendto(json.dumps(message).encode(), socket.MSG_DONTWAIT, (to, PORT))

    def read_peer(self, datagrams: socket.socket) -> None:
        self.node.receive(json.loads(datagrams.recv(65536)))

    def accept(self, listener: socket.socket) -> None:
        connection, _ = listener.accept()
        self.selector.register(connection, selectors.EVENT_READ, self.read_client)

    def read_client(self, connection: socket.socket) -> None:
        def reply(response: Message) -> None:
            with suppress(OSError):
                connection.sendall(json.dumps(response).encode() + b"\n")

        buffered, received = self.buffers.pop(connection, b""), b""
        with suppress(OSError):
            received = connection.recv(65536)
        if not received:
            self.selector.unregister(connection)
            connection.close()
            return
        *lines, self.buffers[connection] = (buffered + received).split(b"\n")
        for request in map(json.loads, lines):
            if request["op"] == "leader":
                reply({"ok": self.node.leader})
            else:
                self.node.submit(request["value"], reply)

    def run(self) -> None:
        while True:
            tick_at = time.monotonic() + HEARTBEAT_SECONDS
            while (remaining := tick_at - time.monotonic()) > 0:
                for key, _ in self.selector.select(remaining):
                    key.data(key.fileobj)
            self.node.tick()


if __name__ == "__main__":
    os.chdir(sys.argv[3])
    Server(sys.argv[1], sys.argv[2].split(",")).run()
