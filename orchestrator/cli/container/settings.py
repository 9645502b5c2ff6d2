"""Packs the settings of a cluster, and the files that they name, for the daemon in the container."""

import copy
import io
import json
import tarfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from orchestrator.apiserver.flags import NODE_PORT_FLAG, parse_node_port_range
from orchestrator.cli.backup.settings import list_path_settings, read_tree
from orchestrator.cli.container.daemon import DATA_DIR
from orchestrator.cli.container.ports import DEFAULT_NODE_PORTS
from orchestrator.cli.errors import CommandError
from orchestrator.cluster.config import ClusterConfig, document

PARENT_FOLDER, FOLDER = "/etc", "podium"
CONFIG_FILE = f"{PARENT_FOLDER}/{FOLDER}/config.json"
HOST_SETTINGS = ("dataDir", "listen", "name", "runtime")
"""The settings that apply on this machine. The image has its own values."""
UNSUPPORTED_SETTINGS = ("encryptionKeys", "backup", "store", "etcd", "member", "loadBalancerAddresses", "nodeIP")
"""The settings that need lasting files or addresses of the daemon's machine."""


def find_node_ports(config: ClusterConfig) -> range:
    return parse_node_port_range(config.apiserver.get(NODE_PORT_FLAG, DEFAULT_NODE_PORTS))


def pack_settings(config: ClusterConfig, host: str) -> bytes:
    """A tar archive to extract in ``PARENT_FOLDER``. The same settings and files give the same archive.

    ``host`` is where clients reach the API. Raises ``CommandError`` for a setting that cannot work in a container.
    """
    assert config.data_dir is not None
    settings = {name: value for name, value in copy.deepcopy(document(config)).items() if name not in HOST_SETTINGS}
    for name in filter(settings.get, UNSUPPORTED_SETTINGS):
        raise CommandError(f"podium up: the setting {name} does not work for a daemon in a container", code=2)
    settings.setdefault("history", "off")
    settings["tlsSAN"] = [*config.tls_names, host]
    flags = settings["apiserver"] = {NODE_PORT_FLAG: DEFAULT_NODE_PORTS} | settings.get("apiserver", {})
    if flags.get("audit-log-path", "-") != "-":
        flags["audit-log-path"] = f"{DATA_DIR}/{Path(flags['audit-log-path']).name}"
    if (config.data_dir / "manifests").is_dir():
        settings["manifests"] = [str(config.data_dir / "manifests"), *settings.get("manifests", ())]
    files: dict[str, bytes] = {}
    for number, (section, key) in enumerate(_iter_path_settings(settings), 1):
        path = Path(section[key])
        files |= {name: content for name, (content, _) in read_tree(f"{number}/{path.name}", path).items()}
        section[key] = f"{PARENT_FOLDER}/{FOLDER}/{number}/{path.name}"
    return _pack_files(files | {Path(CONFIG_FILE).name: json.dumps(settings).encode()})


def _iter_path_settings(settings: dict[str, Any]) -> Iterator[tuple[Any, Any]]:
    """Each setting that names a file or a folder, as its mapping or list and its key."""
    yield from list_path_settings(settings)
    manifests = settings.get("manifests", [])
    yield from ((manifests, index) for index in range(len(manifests)))


def _pack_files(files: dict[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, content in sorted(files.items()):
            entry = tarfile.TarInfo(f"{FOLDER}/{name}")
            entry.size, entry.mode = len(content), 0o600
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()
