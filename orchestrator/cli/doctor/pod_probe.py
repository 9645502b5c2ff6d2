"""The program of the pods of ``pod_network``: ``server PORT`` or ``client TARGETS``. Standard library only."""

import json
import signal
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor

PATIENCE_SECONDS = 8.0
"""The rules for a new pod or Service take a moment."""
SERVER_SECONDS = 180.0
GREETING = b"!"


def serve(port: int) -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    with socket.create_server(("", port)) as server:
        server.settimeout(SERVER_SECONDS)
        while True:
            with server.accept()[0] as client:
                client.send(GREETING)


def try_target(name: str, host: str, port: int) -> None:
    """Raises ``OSError``. A proxy accepts connections even if it reaches no pod, so a Service must also answer."""
    if not port:
        socket.gethostbyname(host)
        return
    with socket.create_connection((host, port), timeout=2) as connection:
        if name == "a Service" and connection.recv(1) != GREETING:
            raise OSError("the connection was closed")


def probe_target(name: str, target: tuple[str, int]) -> dict[str, object]:
    (host, port), deadline, error = target, time.monotonic() + PATIENCE_SECONDS, "not tried"
    while error and time.monotonic() < deadline:
        try:
            try_target(name, host, port)
            error = ""
        except OSError as failure:
            error = failure.strerror or str(failure)
            time.sleep(0.2)
    return {"host": host, "port": port, "error": error}


if __name__ == "__main__":
    if sys.argv[1] == "server":
        serve(int(sys.argv[2]))
    targets = json.loads(sys.argv[2])
    with ThreadPoolExecutor(len(targets)) as pool:
        print(json.dumps(dict(zip(targets, pool.map(probe_target, targets, targets.values()), strict=True))))
