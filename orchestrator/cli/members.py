"""The data directories of several daemons that form one control plane.

Each member has a directory ``member-N`` in the data directory. ``members.json`` lists the founding members for later
starts. A member that was added has a ``join.json`` in its directory, which can be moved to another machine.
"""

from __future__ import annotations

import json
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

from orchestrator.cli.background import start_detached_daemon
from orchestrator.cli.errors import CommandError
from orchestrator.client.kubeconfig import SERVERS_EXTENSION
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.host.ports import find_free_ports
from orchestrator.daemon import datadir
from orchestrator.daemon.datadir import FOUNDERS_FILE, JOIN_FILE, list_member_directories

MAX_MEMBERS = 7
"""The maximum number of members. More voters make every write slower; seven survive the loss of three."""


def build_member_configs(config: ClusterConfig, count: int) -> list[ClusterConfig]:
    """The configuration of each member. Raises ``CommandError`` if the directory has a cluster of another size."""
    assert config.data_dir is not None
    assert config.listen is not None
    if not 2 <= count <= MAX_MEMBERS:
        raise CommandError(f"podium up: expected 2 to {MAX_MEMBERS} members (3 or 5 are best), found {count}", code=2)
    members = _load_or_create_founders(config.data_dir, count)
    host, port = config.listen
    added = [directory for directory in list_member_directories(config.data_dir) if (directory / JOIN_FILE).exists()]
    used_ports = {int(address.rpartition(":")[2]) for address in members.values()}
    ports = iter(find_free_ports(count + len(added), host, used_ports))
    founder_configs = [
        replace(
            config,
            data_dir=config.data_dir / f"member-{number}",
            listen=(host, port + number - 1 if port else next(ports)),
            nodes=_count_member_nodes(config.nodes, number, count),
            member=number,
            members=members,
        )
        for number in sorted(members)
    ]
    return founder_configs + [
        load_joining_config(replace(config, listen=(host, next(ports)), nodes=0), member_directory)
        for member_directory in added
    ]


def count_founders(data_dir: Path) -> int:
    """The number of members that founded the group in ``data_dir``. Raises ``CommandError``."""
    path = data_dir / FOUNDERS_FILE
    try:
        return len(json.loads(path.read_text()))
    except (OSError, ValueError, TypeError) as error:
        raise CommandError(f"podium up: {data_dir} holds a group of members, but {path} is unreadable") from error


def _count_member_nodes(nodes: int, number: int, count: int) -> int:
    """How many of ``nodes`` member ``number`` runs."""
    return nodes // count + (number <= nodes % count)


def _load_or_create_founders(data_dir: Path, count: int) -> dict[int, str]:
    path = data_dir / FOUNDERS_FILE
    if path.exists():
        stored = {int(number): address for number, address in json.loads(path.read_text()).items()}
        if len(stored) != count:
            raise CommandError(f"podium up: {len(stored)} members founded this group, {count} were requested", code=2)
        return stored
    data_dir.mkdir(parents=True, exist_ok=True, mode=0o700)
    members = {number: f"tcp://127.0.0.1:{port}" for number, port in enumerate(find_free_ports(count), 1)}
    path.write_text(json.dumps(members))
    return members


def create_member_directory(data_dir: Path, number: int, address: str, now: float) -> Path:
    """Create the directory of a new control plane member, with its keys and the addresses of all members."""
    from orchestrator.cluster.keys import copy_shared_keys

    members = {
        int(other): member_address
        for other, member_address in json.loads((data_dir / FOUNDERS_FILE).read_text()).items()
    }
    for other in list_member_directories(data_dir):
        if (other / JOIN_FILE).exists():
            members |= {
                int(member_number): member_address
                for member_number, member_address in json.loads((other / JOIN_FILE).read_text())["members"].items()
            }
    members[number] = address
    directory = data_dir / f"member-{number}"
    copy_shared_keys(data_dir, directory, now)
    (directory / JOIN_FILE).write_text(json.dumps({"member": number, "members": members}))
    return directory


def load_joining_config(config: ClusterConfig, directory: Path) -> ClusterConfig:
    """The configuration of the member in ``directory``. Raises ``CommandError``."""
    try:
        join_state = json.loads((directory / JOIN_FILE).read_text())
    except (OSError, ValueError) as error:
        raise CommandError(
            f"podium up: {directory} is not the directory of a member that was added ({error}): "
            "podium store member add makes one",
            code=2,
        ) from error
    members = {int(number): address for number, address in join_state["members"].items()}
    return replace(config, data_dir=directory.absolute(), member=join_state["member"], members=members, joins=True)


def start_all_members(configs: list[ClusterConfig], data_dir: Path) -> list[datadir.DaemonRecord]:
    """Start all members that do not run, at the same time: none of them serves requests before a majority runs."""
    from orchestrator.cluster.keys import copy_shared_keys

    for config in configs:
        assert config.data_dir is not None
        copy_shared_keys(data_dir, config.data_dir, time.time())

    def start_member(config: ClusterConfig) -> datadir.DaemonRecord:
        assert config.data_dir is not None
        return datadir.read_record(config.data_dir) or start_detached_daemon(config)

    with ThreadPoolExecutor(len(configs)) as pool:
        records = list(pool.map(start_member, configs))
    assert configs[0].data_dir is not None
    kubeconfig = data_dir / "kubeconfig"
    kubeconfig.touch(mode=0o600)
    document = json.loads((configs[0].data_dir / "kubeconfig").read_text())
    servers = {"name": SERVERS_EXTENSION, "extension": [record.url for record in records]}
    document["clusters"][0]["cluster"]["extensions"] = [servers]
    kubeconfig.write_text(json.dumps(document, indent=2) + "\n")
    return records
