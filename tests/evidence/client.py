"""The client of server.py, which passes each request on unchanged."""

import json
import socket
import sys

for line in sys.stdin:
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.settimeout(0.8)
        try:
            udp.connect((json.loads(line)["address"], 7000))
            udp.send(line.encode())
            print(udp.recv(65536).decode(), flush=True)
        except OSError as error:
            print(json.dumps({"fail" if isinstance(error, ConnectionRefusedError) else "unknown": str(error)}), flush=True)
