"""Observes a machine that loses power and whose disk fills up, and compares the results with observations.tsv.

probe.py serve DIRECTORY        runs on the machine
probe.py hearsay                observes n1 from `hearsay shell probe.yaml`
probe.py qemu ADDRESS COMMAND   observes the guest that COMMAND boots
"""

import contextlib
import csv
import errno
import json
import mmap
import os
import signal
import socket
import socketserver
import subprocess
import sys
import time
from pathlib import Path

PORT = 8000
PAGE = 4096
# The time after which a machine counts as silent. A failed ARP request takes 3 seconds.
SILENCE_SECONDS = 5
BOOT_SECONDS = 300


def outcome(action, *arguments):
    try:
        return "closed" if action(*arguments) == b"" else "succeeds"
    except TimeoutError:
        return "silent"
    except OSError as error:
        return errno.errorcode[error.errno]


class Server(socketserver.StreamRequestHandler):
    """Executes the method that each line names."""

    def handle(self):
        for line in self.rfile:
            self.wfile.write(json.dumps(getattr(self, "do_" + line.decode().strip())()).encode() + b"\n")

    def do_ping(self):
        pass

    def do_prepare(self):
        for name in ["synced", "appended", "overwritten", "cached", "mapped", "renamed", "removed"]:
            Path(name).write_bytes(b"o" * PAGE)
        for name in ["hole", "cached-hole", "reserved"]:
            with open(name, "wb") as file:
                file.truncate(PAGE)
                if name == "reserved":
                    os.posix_fallocate(file.fileno(), 0, PAGE)
        os.sync()
        Path("unsynced").write_text("data")

    def do_survivors(self):
        return {
            f"power cut: {name} data": "kept" if Path(name).exists() and Path(name).read_bytes() else "lost"
            for name in ["synced", "unsynced"]
        }

    def do_fill(self):
        with open("filler", "wb", buffering=0) as file:
            for size in [1 << 20, PAGE, PAGE]:
                while outcome(file.write, b"f" * size) == "succeeds":
                    pass
                os.sync()

    def do_write(self):
        def write(name, offset=0, is_cached=False):
            descriptor = os.open(name, os.O_RDWR)
            view = mmap.mmap(descriptor, PAGE) if is_cached else b""
            before = view[:1]
            result = outcome(os.pwrite, descriptor, b"n", offset)
            is_visible = view[:1] != before or os.pread(descriptor, 1, offset) == b"n"
            return f"{result}, {'visible' if is_visible else 'invisible'}"

        def write_mapped():
            with open("mapped", "r+b") as file, mmap.mmap(file.fileno(), PAGE) as view:
                view[:1] = b"n"
                view.flush()

        descriptor = os.open("synced", os.O_RDWR)
        return {
            "append": write("appended", offset=PAGE),
            "overwrite": write("overwritten"),
            "overwrite a cached page": write("cached", is_cached=True),
            "fill a hole": write("hole"),
            "fill a cached hole": write("cached-hole", is_cached=True),
            "write to reserved space": write("reserved"),
            "write through a mapping": outcome(write_mapped),
            "fallocate": outcome(os.posix_fallocate, descriptor, PAGE, PAGE),
            "extend with ftruncate": outcome(os.ftruncate, descriptor, 10 * PAGE),
            "fsync": outcome(os.fsync, descriptor),
            "create an empty file": outcome(Path("empty").touch),
            "create a directory": outcome(os.mkdir, "directory"),
            "rename": outcome(os.rename, "renamed", "other"),
            "available blocks": "some" if os.statvfs(".").f_bavail else "none",
            "remove": outcome(os.remove, "removed"),
            "append after a removal": os.sync() or write("appended", offset=PAGE),
        }


class Node:
    address = "n1"

    def fault(self, *arguments):
        subprocess.run(["hearsay", "fault", *arguments], check=True, stdout=subprocess.DEVNULL)

    def cut_power(self):
        self.fault("power-cut", "n1", "torn=false")

    def boot(self):
        self.fault("heal")

    def fill(self):
        self.fault("full-disk", "n1")

    def expire_neighbors(self):
        """The sandbox's network has no ARP."""


class Guest:
    def __init__(self, address, *command):
        self.address = address
        self.command = command

    def cut_power(self):
        self.process.kill()
        self.process.wait()

    def boot(self):
        self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL)
        deadline = time.monotonic() + BOOT_SECONDS
        while outcome(connect, self) != "succeeds":
            assert time.monotonic() < deadline and self.process.poll() is None, "the guest did not start"
            time.sleep(1)

    def fill(self):
        ask(connect(self), "fill")

    def expire_neighbors(self):
        subprocess.run(["ip", "neighbor", "flush", "all"], check=True)


def connect(machine, kind=socket.SOCK_STREAM, port=PORT):
    connection = socket.socket(type=kind)
    connection.settimeout(SILENCE_SECONDS)
    connection.connect((machine.address, port))
    return connection


def ask(connection, method):
    connection.settimeout(BOOT_SECONDS)
    connection.sendall(f"{method}\n".encode())
    return json.loads(connection.makefile().readline())


def receive(connection, request=b"", seconds=1):
    connection.settimeout(seconds)
    if request:
        connection.send(request)
    return connection.recv(100)


def observe(machine):
    idle, waiting, later = connections = [connect(machine) for _ in range(3)]
    for connection in connections:
        ask(connection, "prepare" if connection is later else "ping")
    machine.cut_power()
    yield "power off: idle connection", outcome(receive, idle)
    yield "power off: request", outcome(receive, waiting, b"ping\n")
    yield "power off: datagram", outcome(receive, connect(machine, socket.SOCK_DGRAM), b"?")
    machine.expire_neighbors()
    yield "power off: connection after the ARP entry expired", outcome(connect, machine)

    machine.boot()
    yield "rebooted: unanswered request", outcome(receive, waiting, b"", BOOT_SECONDS)
    yield "rebooted: idle connection", outcome(receive, idle, b"", SILENCE_SECONDS)
    yield "rebooted: request", outcome(receive, later, b"ping\n", BOOT_SECONDS)
    idle.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 1)
    idle.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    yield "rebooted: keepalive", outcome(receive, idle, b"", BOOT_SECONDS)
    yield "rebooted: closed port", outcome(connect, machine, socket.SOCK_STREAM, PORT + 1)
    yield from ask(connect(machine), "survivors").items()

    machine.fill()
    yield from ((f"full disk: {name}", result) for name, result in ask(connect(machine), "write").items())


def compare(machine, column):
    with Path(__file__).with_name("observations.tsv").open() as file:
        expected = {row["observation"]: row[column] for row in csv.DictReader(file, delimiter="\t")}
    seen = dict(observe(machine))
    for name in seen | expected:
        if seen.get(name) != expected.get(name):
            print(f"{name}\t{seen.get(name)}\tinstead of {expected.get(name)}")
    assert seen == expected, f"the column `{column}` of observations.tsv differs"
    print(f"all {len(seen)} observations match the column `{column}`")


if sys.argv[1] == "serve":
    os.chdir(sys.argv[2])
    socketserver.TCPServer.allow_reuse_address = True
    socketserver.ThreadingTCPServer(("", PORT), Server).serve_forever()
elif sys.argv[1] == "hearsay":
    compare(Node(), "hearsay")
else:
    guest = Guest(*sys.argv[2:])
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with contextlib.ExitStack() as stack:
        stack.callback(guest.cut_power)
        guest.boot()
        compare(guest, "qemu")
