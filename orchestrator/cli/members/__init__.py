"""The members of a control plane that run on this machine, and the commands' part in adding a member.

This module starts the members in the subdirectories ``member-N`` of a data directory. ``members.json`` lists the
founding members for later starts. The directory of a member that was added can be moved to another machine.

``admission`` asks a cluster to admit a member, ``join`` is ``podium join --control-plane``, ``rejoining`` has the
steps for a machine that was in the cluster before, and ``repair`` brings back a control plane that has no majority.
``etcd_access`` is the further step of a join on etcd.
"""

import json
import time
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from orchestrator.cli.background import MemberNotReady, start_detached_daemon, wait_for_starting_daemon
from orchestrator.cli.errors import CommandError
from orchestrator.client.kubeconfig import SERVERS_EXTENSION
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.host.ports import find_free_ports
from orchestrator.cluster.members.state_file import read_member_state
from orchestrator.cluster.membership import MAX_MEMBERS
from orchestrator.cluster.network.service_range import RangeArbiter, assign_service_range
from orchestrator.daemon import datadir
from orchestrator.daemon.api_port import find_reusable_port
from orchestrator.daemon.datadir import FOUNDERS_FILE, JOIN_FILE, list_member_directories
from orchestrator.daemon.named_clusters import list_other_data_dirs
from orchestrator.private_files import create_private_directory, write_private_file


def build_member_configs(config: ClusterConfig, count: int, *, with_removed: bool = False) -> list[ClusterConfig]:
    """The configuration of each member. Raises ``CommandError`` if the directory has a cluster of another size."""
    assert config.data_dir is not None
    assert config.listen is not None
    if not 2 <= count <= MAX_MEMBERS:
        raise CommandError(f"podium up: expected 2 to {MAX_MEMBERS} members (3 or 5 are best), found {count}", code=2)
    members = _load_or_create_founders(config.data_dir, count)
    host, port = config.listen
    if config.kernel:  # All members serve one range, which the machine must not use yet.
        arbiter = RangeArbiter(partial(list_other_data_dirs, config.data_dir))
        config = assign_service_range(config, is_available=arbiter.reserve)
    assert config.data_dir is not None
    used_ports = {int(address.rpartition(":")[2]) for address in members.values()}
    ports = iter(find_free_ports(count, host, used_ports))
    founder_configs = [
        replace(
            config,
            data_dir=config.data_dir / f"member-{number}",
            listen=(
                host,
                port + number - 1
                if port
                else find_reusable_port(config.data_dir / f"member-{number}", host) or next(ports),
            ),
            nodes=_count_member_nodes(config.nodes, number, count),
            member=number,
            members=members,
        )
        for number in sorted(members)
    ]
    used_ports |= {founder.listen[1] for founder in founder_configs if founder.listen}
    added_configs = build_added_member_configs(config, members, used_ports)
    return [founder for founder in founder_configs if with_removed or not was_removed(founder.data_dir)] + added_configs


def build_added_member_configs(
    config: ClusterConfig, founders: Collection[int] = (), used_ports: Collection[int] = ()
) -> list[ClusterConfig]:
    """The configurations of the members that were added on this machine and were not removed. They run no nodes."""
    assert config.data_dir is not None
    assert config.listen is not None
    directories = [
        directory
        for directory in list_member_directories(config.data_dir)
        if int(directory.name.removeprefix("member-")) not in founders
        and datadir.inspect_data_dir(directory).kind is datadir.DataDirKind.MEMBER
        and not was_removed(directory)
    ]
    host = config.listen[0]
    ports = find_free_ports(len(directories), host, used_ports)
    return [
        load_joining_config(
            replace(config, listen=(host, find_reusable_port(directory, host) or port), nodes=0), directory
        )
        for directory, port in zip(directories, ports, strict=True)
    ]


def start_added_members(config: ClusterConfig) -> None:
    """Start the members in the subdirectories of a member. Does not wait, because they may need that member."""
    for added in build_added_member_configs(config):
        assert added.data_dir is not None
        if datadir.read_process_id(added.data_dir) is None:
            with suppress(MemberNotReady):
                start_detached_daemon(added, wait_seconds=0.0)


def was_removed(data_dir: Path | None) -> bool:
    state = read_member_state(data_dir) if data_dir else None
    return state is not None and state.removed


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
    create_private_directory(data_dir)
    members = {number: f"tcp://127.0.0.1:{port}" for number, port in enumerate(find_free_ports(count), 1)}
    write_private_file(path, json.dumps(members).encode(), mode=0o644)
    return members


def load_joining_config(config: ClusterConfig, directory: Path) -> ClusterConfig:
    """The configuration of the member in ``directory``. Raises ``CommandError``."""
    if (directory / datadir.MEMBER_FILE).exists():
        return replace(config, data_dir=directory.absolute())  # The daemon reads the file.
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
    from orchestrator.daemon.kubeconfig_files import load_entries, publish_kubeconfig

    if not configs:
        raise CommandError(f"podium up: all members in {data_dir} were removed from their control plane")
    for config in configs:
        assert config.data_dir is not None
        copy_shared_keys(data_dir, config.data_dir, time.time())

    def start_member(config: ClusterConfig) -> datadir.DaemonRecord:
        assert config.data_dir is not None
        return wait_for_starting_daemon(config.data_dir) or start_detached_daemon(config)

    with ThreadPoolExecutor(len(configs)) as pool:
        records = list(pool.map(start_member, configs))
    assert configs[0].data_dir is not None
    document = load_entries(configs[0].data_dir).current
    servers = {"name": SERVERS_EXTENSION, "extension": [record.url for record in records]}
    document["clusters"][0]["cluster"]["extensions"] = [servers]
    publish_kubeconfig(data_dir, json.dumps(document))
    return records
