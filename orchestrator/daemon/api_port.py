"""Keeps the API of a cluster on the same port from one start to the next, unless the user asks for another port."""

from contextlib import suppress
from pathlib import Path

from orchestrator.cluster.config import DEFAULT_PORT
from orchestrator.cluster.host.ports import find_free_ports, is_port_free
from orchestrator.cluster.host.reservations import reserve
from orchestrator.daemon import datadir, named_clusters
from orchestrator.private_files import write_private_file

PORT_FILE = "port"


def read_last_port(data_dir: Path) -> int:
    """The port at which the daemon of ``data_dir`` last served; 0 if the port is unknown."""
    try:
        port = int((data_dir / PORT_FILE).read_text())
    except OSError, ValueError:
        return 0
    return port if 0 < port < 2**16 else 0


def save_port(data_dir: Path, port: int) -> None:
    if port != read_last_port(data_dir):
        with suppress(OSError):  # A full disk must not prevent the start.
            write_private_file(data_dir / PORT_FILE, f"{port}\n".encode(), mode=0o644)


def choose_default_port(data_dir: Path, host: str) -> int:
    """The port to request if the user names none: Kubernetes' usual port, or 0 to let ``choose_port`` decide.

    The usual port goes to a new cluster without a name, unless another cluster or program has that port.
    """
    has_port = any(map(read_last_port, datadir.inspect_data_dir(data_dir).daemon_dirs))
    if has_port or named_clusters.get_cluster_name(data_dir) or DEFAULT_PORT in _list_other_ports(data_dir):
        return 0
    return DEFAULT_PORT if is_port_free(host, DEFAULT_PORT) and reserve(f"port/{DEFAULT_PORT}") else 0


def choose_port(data_dir: Path, host: str) -> int:
    """The last port if it is free, and otherwise a port that no other cluster has. Raises ``OSError``."""
    return find_reusable_port(data_dir, host) or find_free_ports(1, host, _list_other_ports(data_dir))[0]


def find_reusable_port(data_dir: Path, host: str) -> int:
    """The last port of ``data_dir`` if it is free; otherwise 0."""
    port = read_last_port(data_dir)
    with suppress(OSError):
        return port if port and is_port_free(host, port) else 0
    return 0


def _list_other_ports(data_dir: Path) -> set[int]:
    return set(map(read_last_port, named_clusters.list_other_data_dirs(data_dir)))
