"""Refuses a start whose settings would break the existing cluster, and says how to make the change.

The checks compare the settings with the cluster itself and not with a record of the last start, so they also work for
restored backups and for the data of earlier releases. ``service_range_gate`` checks ``serviceCIDR``, and
``runtime_choice`` checks ``runtime``.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.apimachinery.addresses import parse_networks
from orchestrator.cluster.config import MAX_NODES, ClusterConfig
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.network.service_range import DEFAULT_RANGE, RANGE_FILE
from orchestrator.cluster.owner_labels import CRI_DIRECTORY, NETWORK_DIRECTORY
from orchestrator.daemon.datadir import MOVE_MARKER, DaemonRecord, DataDirKind, has_kept_pods, inspect_data_dir
from orchestrator.kubelet.runtime.cri.address import find_socket
from orchestrator.private_files import write_private_file

if TYPE_CHECKING:
    from orchestrator.cluster.runtime import ClusterRuntime

API_NAME_PREFIX = "kubernetes.default.svc."
CLUSTER_RANGE_FILE = "cluster-range"
NEW_CLUSTER_REMEDY = "create another cluster with `podium up NAME --config FILE`"
MOVE_REMEDY = "start it without that store, or stop it and move it there with `podium store move`"
STOP_PODS_REMEDY = "stop the pods first: start with that value, and run `podium down`"


class SettingChangeError(StartError):
    def __init__(self, setting: str, old: object, new: object, reason: str, remedy: str = NEW_CLUSTER_REMEDY) -> None:
        super().__init__(
            f"{setting} cannot change from {old} to {new}, because {reason}; "
            f"keep `{setting}: {old}` in the file of --config, or {remedy}"
        )


def check_setting_changes(config: ClusterConfig) -> None:
    """Raise ``SettingChangeError`` for a change that a server cannot make. Call it before the keys are renewed."""
    assert config.data_dir is not None
    check_not_moved(config.data_dir, config.store)
    if inspect_data_dir(config.data_dir).kind is not DataDirKind.EMPTY:
        _check_cluster_domain(config)
        _check_node_prefix(config, config.data_dir)
        _check_pod_range(config, config.data_dir)
        _check_cluster_range(config, config.data_dir)
    if config.cluster_cidr:
        write_private_file(config.data_dir / CLUSTER_RANGE_FILE, config.cluster_cidr.encode())


def check_not_moved(data_dir: Path, store: str) -> None:
    """Raise ``StartError`` if the built-in store would start although a move to etcd has begun."""
    if not store and os.path.exists(data_dir / MOVE_MARKER):
        raise StartError(
            f"`podium store move` has set the log of {data_dir} aside; name the etcd with --store or --config, "
            "repeat that command if it was interrupted, or go back with `podium store move --undo`"
        )


def check_changes_before_stop(config: ClusterConfig, running: DaemonRecord) -> None:
    """Raise ``StartError`` for a change that the next start would refuse, as far as a command can know that."""
    assert config.data_dir is not None
    _check_cluster_domain(config)
    _check_node_prefix(config, config.data_dir)
    _check_cluster_range(config, config.data_dir)
    if config.store and inspect_data_dir(config.data_dir).list_logs():
        raise StartError(f"the cluster's state is not in {config.store}; {MOVE_REMEDY}")
    current = (running.settings or {}).get("serviceCIDR", DEFAULT_RANGE)
    api_address = parse_networks(current)[0][1]
    if config.service_cidr != DEFAULT_RANGE and parse_networks(config.service_cidr)[0][1] != api_address:
        raise SettingChangeError("serviceCIDR", current, config.service_cidr, f"pods reach the API at {api_address}")


def _check_cluster_domain(config: ClusterConfig) -> None:
    from orchestrator.cluster.keys import open_key_directory

    inventory = open_key_directory(config).read_inventory()
    hosts = [host for spec in inventory.specs for host in spec.hosts] if inventory else []
    domains = [host.removeprefix(API_NAME_PREFIX) for host in hosts if host.startswith(API_NAME_PREFIX)]
    if domains and config.cluster_domain not in domains:
        reason = "the tokens of ServiceAccounts and the DNS settings of pods and joined nodes contain the domain"
        raise SettingChangeError("clusterDomain", domains[0], config.cluster_domain, reason)


def _check_node_prefix(config: ClusterConfig, data_dir: Path) -> None:
    from orchestrator.cluster.membership import list_node_names, read_restored_node_names

    if config.node_name or not config.nodes or read_restored_node_names(data_dir):
        return
    prefix = list_node_names(config)[0].removesuffix("-1")
    prefixes = sorted(folder.name.removesuffix("-1") for folder in data_dir.glob("nodes/*-1"))
    if prefixes and prefix not in prefixes and (config.node_prefix or not config.member):
        raise SettingChangeError("nodePrefix", prefixes[0], prefix, "pods and volumes are bound to the names of nodes")


def _check_cluster_range(config: ClusterConfig, data_dir: Path) -> None:
    """A member has the setting of its group."""
    path = data_dir / CLUSTER_RANGE_FILE
    current = path.read_text() if path.exists() else ""
    if current != config.cluster_cidr and (current or (data_dir / "nodes").exists()) and not config.member:
        old, new = current or '""', config.cluster_cidr or '""'
        raise SettingChangeError("clusterCIDR", old, new, "the pod range of a Node cannot change")


def _check_pod_range(config: ClusterConfig, data_dir: Path) -> None:
    """Members are not checked, because their group may have given them another range than the configured range."""
    if config.pod_cidr and config.kernel and not config.member and has_kept_pods(data_dir):
        from orchestrator.cluster.network.machine_ranges import read_machine_ranges

        with suppress(OSError):  # Without netlink there is no bridge.
            if (current := read_machine_ranges(data_dir).pods) not in (None, config.pod_ipv4):
                reason = "running pods have addresses in that range"
                raise SettingChangeError("podCIDR", current, config.pod_ipv4, reason, STOP_PODS_REMEDY)


def check_runtime_endpoint(config: ClusterConfig) -> None:
    """Raise ``SettingChangeError`` if pods would run twice, because another CRI runtime still has them."""
    assert config.data_dir is not None
    if config.runtime != "cri":
        return
    for socket_file in config.data_dir.glob(f"nodes/*/{CRI_DIRECTORY}/socket"):
        with suppress(OSError, ValueError):  # The previous runtime is gone, or the start reports the new endpoint.
            previous, wanted = Path(socket_file.read_text()), find_socket(config.container_runtime_endpoint)
            if wanted is not None and any(socket_file.parent.glob("*/")) and not previous.samefile(wanted):
                reason = "that runtime still has pods"
                raise SettingChangeError("containerRuntimeEndpoint", previous, wanted, reason, STOP_PODS_REMEDY)


async def describe_surplus_nodes(cluster: ClusterRuntime) -> str:
    """A note if ``nodes`` is lower than at an earlier start. The Nodes stay, because their pods may have no owner."""
    from orchestrator.client.kinds import NODES
    from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION
    from orchestrator.cluster.membership import list_node_names

    config = cluster.config
    if config.node_name or config.nodes == MAX_NODES:
        return ""
    name = list_node_names(replace(config, nodes=config.nodes + 1))[-1]
    node = (await cluster.informers.synced(NODES)).get_key(name)
    if node is None or KUBELET_AUTHORITY_ANNOTATION in node.annotations:
        return ""
    return f"the nodes from {name} on remain until `podium delete node` removes them"


@contextmanager
def keep_container_range_if_refused(data_dir: Path) -> Iterator[None]:
    """Undo the choice of a range for the network container, which precedes the check of ``serviceCIDR``."""
    path = data_dir / NETWORK_DIRECTORY / RANGE_FILE
    previous = path.read_bytes() if path.exists() else None
    try:
        yield
    except SettingChangeError:
        if previous is not None:
            write_private_file(path, previous, mode=0o644)
        raise
