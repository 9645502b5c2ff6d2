"""The port, the keys and the kubeconfig of a cluster that starts later.

Importing this module is cheap, so that a program under test can start at the same time as its cluster: connections wait
until the cluster accepts them.
"""

import datetime
import json
import socket
from pathlib import Path
from typing import NamedTuple

from orchestrator.pki import certificates

HOST = "127.0.0.1"
ADMIN = "podium-admin"
ADMIN_GROUPS = ("system:masters",)


class EarlyListener(NamedTuple):
    """The listening socket and kubeconfig of a cluster that has not started yet. Its keys are in ``folder/pki``."""

    listener: socket.socket
    folder: Path
    kubeconfig: str


def open_early_listener(folder: Path, port: int = 0) -> EarlyListener:
    """Take ``port`` or a free port on loopback, and create the keys that clients need in ``folder``."""
    listener = socket.create_server((HOST, port))
    keys = folder / "pki"
    keys.mkdir(mode=0o700)
    now = datetime.datetime.now(datetime.UTC)
    authority = certificates.make_ca(now)
    authority.save(keys, "ca")
    admin = certificates.make_client_cert(authority, now, ADMIN, ADMIN_GROUPS)
    admin.save(keys, "admin")
    url = f"https://{HOST}:{listener.getsockname()[1]}"
    return EarlyListener(
        listener, folder, json.dumps(certificates.build_kubeconfig(url, authority, admin), indent=2) + "\n"
    )
