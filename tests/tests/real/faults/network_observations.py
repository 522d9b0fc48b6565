"""Injects faults in `hearsay shell`, and observes the publisher of `network_faults.py` from the clients' host."""

import socket
import subprocess

WORKS, SILENT, REFUSED = None, TimeoutError, ConnectionRefusedError


def fault(arguments):
    subprocess.run(["hearsay", "fault", *arguments.split()], check=True)


def expect(tcp, udp, host="broker", size=1):
    for kind, expected in [(socket.SOCK_STREAM, tcp), (socket.SOCK_DGRAM, udp)]:
        with socket.socket(type=kind) as connection:
            connection.settimeout(0.2 if expected is SILENT else 30)
            try:
                connection.connect((host, 8000))
                connection.send(b"x" * size)
                connection.recv(1)
                seen = WORKS
            except OSError as error:
                seen = type(error)
        assert seen is expected, (kind, seen, expected)


for keys, tcp, udp in [
    ("protocol=udp", WORKS, SILENT),
    ("protocol=tcp ports=[7000,8000]", SILENT, WORKS),
    ("ports=8001", WORKS, WORKS),
    ("reject=true", REFUSED, REFUSED),
]:
    fault(f"partition broker shapes=clients {keys}")
    expect(tcp, udp)
    fault("heal")

fault("links between=clients mtu=1000")
expect(SILENT, WORKS, size=972)
expect(SILENT, SILENT, size=973)
fault("heal")

# A node that is down refuses connections, unless a fault has followed it to its new address.
for keys, tcp, udp in [
    ("partition broker shapes=clients", SILENT, SILENT),
    ("partition broker shapes=clients protocol=tcp", SILENT, REFUSED),
]:
    former = socket.gethostbyname("broker")
    fault(keys)
    fault("address-change all swap=true")
    expect(tcp, udp, host=socket.gethostbyname("worker"))
    expect(REFUSED, REFUSED, host=former)
    fault("heal")
    expect(WORKS, WORKS)

fault("links broker between=clients mtu=1000")
fault("address-change broker")
expect(SILENT, SILENT)
expect(REFUSED, SILENT, host="10.66.128.1", size=973)
fault("heal")
expect(WORKS, WORKS, size=973)
