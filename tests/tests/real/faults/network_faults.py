"""A publisher, and a subscriber that has one weakness against the faults of real networks.

The check fails if the subscriber no longer receives the feed, or if it has recorded a failure.
"""

import contextlib
import pathlib
import socket
import socketserver
import sys
import threading
import time

PORT = 8000
MESSAGE = b"x" * 1400


class Stream(socketserver.BaseRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError):
            while True:
                self.request.sendall(MESSAGE)
                time.sleep(0.05)


class Echo(socketserver.BaseRequestHandler):
    def handle(self):
        self.request[1].sendto(self.request[0], self.client_address)


def publish(address):
    socketserver.TCPServer.allow_reuse_address = True
    threading.Thread(target=socketserver.UDPServer((address, PORT), Echo).serve_forever).start()
    socketserver.ThreadingTCPServer((address, PORT), Stream).serve_forever()


def subscribe(weakness, data):
    host = socket.gethostbyname("broker") if weakness == "resolves-once" else "broker"
    while True:
        try:
            with socket.socket(type=socket.SOCK_DGRAM if weakness == "only-udp" else socket.SOCK_STREAM) as connection:
                if weakness not in ("only-udp", "large-packets"):
                    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 500)
                connection.settimeout(None if weakness == "no-timeout" else 1)
                connection.connect((host, PORT))
                while (weakness != "only-udp" or connection.send(b"?")) and connection.recv(1 << 16):
                    (data / "last").write_text("x")
                    time.sleep(0.05)
        except OSError as error:
            fatal = {"only-udp": TimeoutError, "large-packets": TimeoutError, "gives-up": ConnectionRefusedError}
            if isinstance(error, fatal.get(weakness, ())):
                (data / "failed").write_text(str(error))
        time.sleep(0.1)


def check(data, seconds):
    start = time.time()
    assert not (data / "failed").exists(), "the subscriber lost its feed"
    while (data / "last").stat().st_mtime < start:
        assert time.time() < start + seconds, "the subscriber hangs"
        time.sleep(0.05)


if sys.argv[1] == "publish":
    publish(pathlib.Path(sys.argv[2]).read_text().strip())
elif sys.argv[1] == "subscribe":
    subscribe(sys.argv[2], pathlib.Path(sys.argv[3]))
else:
    check(pathlib.Path(sys.argv[2]), int(sys.argv[3]))
