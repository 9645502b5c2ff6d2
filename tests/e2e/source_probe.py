"""A server that tells its clients their source address, and its client. Runs with any Python 3, also in pods.

``serve NAME PORT`` answers by TCP and UDP in both IP families. ``probe TARGETS`` connects to all targets at once, each
a JSON list of protocol, address and port, and prints the answers as a JSON list. Silence is an empty answer.
"""

import json
import socket
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

TIMEOUT_SECONDS = 4
KINDS = {"TCP": socket.SOCK_STREAM, "UDP": socket.SOCK_DGRAM}


def serve(name, port):
    tcp, udp = (socket.socket(socket.AF_INET6, kind) for kind in KINDS.values())
    for listener in (tcp, udp):
        listener.bind(("::", port))
    tcp.listen(1024)

    def describe(peer):
        return f"{name} {peer[0].removeprefix('::ffff:')}".encode()

    def serve_udp():
        while True:
            _, peer = udp.recvfrom(100)
            udp.sendto(describe(peer), peer)

    threading.Thread(target=serve_udp, daemon=True).start()
    while True:
        connection, peer = tcp.accept()
        with connection:
            connection.sendall(describe(peer))


def probe(target):
    protocol, address, port = target
    with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, KINDS[protocol]) as client:
        client.settimeout(TIMEOUT_SECONDS)
        try:
            client.connect((address, port))
            if protocol == "UDP":
                client.send(b"?")
            return client.recv(100).decode()
        except OSError:
            return ""


if __name__ == "__main__":
    if sys.argv[1] == "serve":
        serve(sys.argv[2], int(sys.argv[3]))
    targets = json.loads(sys.argv[2])
    with ThreadPoolExecutor(64) as pool:
        print(json.dumps(list(pool.map(probe, targets))))
