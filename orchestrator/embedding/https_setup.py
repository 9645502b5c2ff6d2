"""The HTTPS side of an embedded cluster: a free port, and keys of its own."""

import json
import os
import socket
import tempfile
from collections.abc import Iterable
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.early_listener import EarlyListener
from orchestrator.cluster.keys import Pki, load_or_create_pki
from orchestrator.pki.system_time import read_system_time

HOST = "127.0.0.1"
RAM_DIRECTORIES = (Path("/dev/shm"),)
"""RAM-backed directories for keys. ``ssl`` loads keys only from files, which on a disk may take longer to delete than
the keys take to create."""


def listen_on_loopback() -> socket.socket:
    """Listen on a free loopback port. Binding it now keeps clusters that start at the same time from choosing the same
    port, and connections wait until the cluster accepts them."""
    return socket.create_server((HOST, 0))


def find_writable_folder(folders: Iterable[Path]) -> Path | None:
    return next((folder for folder in folders if os.access(folder, os.W_OK | os.X_OK)), None)


def prepare_pki(config: ClusterConfig, folder: Path | None = None) -> Pki:
    """The keys of a served cluster, from ``folder`` if it has some already.

    They are stored in the cluster's data directory; without one they are lost when it stops.
    """
    assert config.listen is not None, "only a cluster that listens needs keys"
    url = f"https://{HOST}:{config.listen[1]}"
    if config.data_dir is not None:
        return load_or_create_pki(config, url, read_system_time())
    if folder is not None:
        return load_or_create_pki(replace(config, data_dir=folder), url, read_system_time())
    with tempfile.TemporaryDirectory(prefix="podium-", dir=find_writable_folder(RAM_DIRECTORIES)) as name:
        return load_or_create_pki(replace(config, data_dir=Path(name)), url, read_system_time())


def prepare_https(
    config: ClusterConfig, serve: bool | EarlyListener, cleanup: ExitStack
) -> tuple[ClusterConfig, socket.socket, Pki]:
    """Return ``config`` with the address of its port, the listening socket and the keys."""
    early = serve if isinstance(serve, EarlyListener) else None
    listener = early.listener if early else cleanup.enter_context(listen_on_loopback())
    config = replace(config, listen=listener.getsockname())
    return config, listener, prepare_pki(config, early.folder if early else None)


def set_kubeconfig_namespace(kubeconfig: str, namespace: str) -> str:
    """Return ``kubeconfig`` with the default namespace of its context replaced."""
    document = json.loads(kubeconfig)
    document["contexts"][0]["context"]["namespace"] = namespace
    return json.dumps(document, indent=2) + "\n"
