"""The steps of a daemon's start that concern its place in a control plane of several members."""

import asyncio
import signal
from collections.abc import Callable, Container
from contextlib import suppress
from dataclasses import replace
from functools import partial
from ipaddress import IPv6Address
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from actors import Actor
from actors.log import Log
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import ConfigError, StartError
from orchestrator.cluster.host.addresses import (
    find_external_ipv6_address,
    list_host_names_and_addresses,
    resolve_local_address,
)
from orchestrator.cluster.incarnation.fence import REJOIN_HINT
from orchestrator.cluster.incarnation.record import read_incarnation_record, read_refusal
from orchestrator.cluster.members.location import locate_member, select_dial_addresses
from orchestrator.cluster.members.state_file import (
    FIXED_SETTINGS,
    MemberState,
    apply_member_state,
    read_member_state,
    select_settings,
    update_member_state,
    write_member_state,
)
from orchestrator.cluster.network.service_range import read_stored_ranges, uses_network_container
from orchestrator.daemon.datadir import has_lost_log
from orchestrator.daemon.restarts import AddressWatcher, RunControl
from orchestrator.daemon.setting_changes import SettingChangeError
from orchestrator.daemon.succession import Refusal, SuccessionCheck, SuccessionWatcher
from orchestrator.kubelet.runtime.errors import RuntimeFailure

if TYPE_CHECKING:
    from orchestrator.cluster.keys import Pki
    from orchestrator.cluster.runtime import ClusterRuntime
    from orchestrator.cluster.tree.server import DaemonSetup

log = Log(name="orchestrator.daemon")


def resolve_member_config(config: ClusterConfig) -> ClusterConfig:
    """Return ``config`` as the member that the data directory holds, if any. Raises ``StartError``."""
    assert config.data_dir is not None
    assert config.listen is not None
    state = _load_member_state(config, config.data_dir)
    if state is None:
        return config
    check_may_start(config.data_dir)
    if config.store and not state.store:
        raise StartError(f"member {state.member} belongs to the built-in store, not to {config.store}; {REJOIN_HINT}")
    _check_fixed_settings(config, state)
    try:
        address = locate_member(state, config.listen[0]).machine_address
        config = apply_member_state(config, state)
    except (ConfigError, ValueError) as error:
        raise StartError(f"member {state.member} cannot start: {error}") from error
    if not address:
        return config
    node_address = address if config.node_name else config.node_address
    return replace(config, machine_address=address, node_address=node_address, tls_names=(*config.tls_names, address))


def _check_fixed_settings(config: ClusterConfig, state: MemberState) -> None:
    defaults = select_settings(ClusterConfig(), FIXED_SETTINGS)
    for name, value in select_settings(config, FIXED_SETTINGS).items():
        if value not in (defaults[name], state.settings.get(name, value)):
            raise SettingChangeError(name, state.settings[name], value, "all members must have the same value")


def _load_member_state(config: ClusterConfig, data_dir: Path) -> MemberState | None:
    """The stored state, updated by the settings ``member`` and ``members``. None if this daemon is not a member."""
    state = read_member_state(data_dir)
    if not config.member or (state is not None and (state.member, state.members) == (config.member, config.members)):
        return state
    if state is not None and state.member != config.member:
        raise StartError(f"{data_dir} holds member {state.member}, but the settings name member {config.member}")
    state = state or MemberState(
        member=config.member, members={}, joins=config.joins, settings=select_settings(config, ("store",))
    )
    state = msgspec.structs.replace(state, members=config.members, addresses={})
    write_member_state(data_dir, state)
    return state


def check_may_start(data_dir: Path) -> None:
    """Raise ``StartError`` if the data directory holds a member that was removed or has lost its log."""
    check_not_removed(data_dir)
    if has_lost_log(data_dir) and (state := read_member_state(data_dir)) and not state.store:
        raise StartError(f"member {state.member} has lost its log, and with it its votes; {REJOIN_HINT}")


def check_not_removed(data_dir: Path) -> None:
    state = read_member_state(data_dir)
    if state is not None and state.removed:
        raise StartError(f"member {state.member} was removed from its control plane; {REJOIN_HINT}")


async def check_succession(config: ClusterConfig) -> SuccessionCheck:
    """Raise ``StartError`` if the cluster has gone on without this server. A final refusal also ends its pods."""
    assert config.data_dir is not None
    check = SuccessionCheck(config)
    try:
        await asyncio.to_thread(check.prepare_start)
    except StartError:
        from orchestrator.cluster.cleanup import remove_orphaned_pods

        if (record := read_incarnation_record(config.data_dir)) and record.is_superseded:
            with suppress(RuntimeFailure):  # `podium join` tries again, and reports the failure.
                await remove_orphaned_pods(config.data_dir)
        raise
    return check


def build_daemon_setup(
    config: ClusterConfig,
    pki: Pki,
    *,
    control: RunControl,
    check: SuccessionCheck,
    report_progress: Callable[[str], None],
) -> DaemonSetup:
    from orchestrator.cluster.members.connector import PeerSettings
    from orchestrator.cluster.tree.server import DaemonSetup
    from orchestrator.daemon.service_range_gate import ServiceRangeGate

    assert config.data_dir is not None
    assert config.listen is not None
    stop_daemon = partial(_stop_refused_daemon, check, control)
    gates: dict[str, Callable[..., Actor]] = {
        "range": partial(
            ServiceRangeGate,
            service_cidr=config.service_cidr,
            pods=None if config.member else config.pod_ipv4,  # A member's group replaces a range that is taken.
            may_leave_loopback=uses_network_container(config),
            is_chosen=read_stored_ranges(config.data_dir) == [config.service_cidr] and not config.member,
        )
    }
    if config.store:
        from orchestrator.daemon.joining.etcd_gate import EtcdGate

        gates["registration"] = partial(
            EtcdGate, config=config, pki=pki, restart_daemon=control.request_restart, stop_daemon=stop_daemon
        )
    create_peer_settings = None
    if state := read_member_state(config.data_dir):
        create_peer_settings = partial(
            PeerSettings,
            member=state.member,
            listen_addresses=locate_member(state, config.listen[0]).listen_addresses,
            addresses=select_dial_addresses(state),
            on_removed=partial(_leave_group, config.data_dir, control),
        )
    return DaemonSetup(
        guards={"succession": partial(SuccessionWatcher, check, stop_daemon=stop_daemon)},
        gates=gates,
        node_overrides={"labels": state.labels, "taints": tuple(state.taints)} if state and state.node_name else {},
        create_peer_settings=create_peer_settings,
        report_progress=report_progress,
    )


async def start_cluster(cluster: ClusterRuntime, control: RunControl) -> bool:
    """Start the cluster. Returns False if the daemon must stop or restart before it has started.

    Raises ``StartError`` if the daemon learns that it was removed or must join again.
    """
    from orchestrator.cluster.cleanup import remove_orphaned_pods

    config = cluster.config
    assert config.data_dir is not None
    if not config.member and not config.store:
        await cluster.__aenter__()
        return True
    try:
        async with control.cancel_on_stop():
            await cluster.__aenter__()
    except TimeoutError:
        if not control.has_request:
            raise
        await control.wait_for_request()
        if not control.keeps_pods:
            await remove_orphaned_pods(config.data_dir)
        if refusal := read_refusal(config.data_dir):
            raise StartError(refusal) from None
        check_not_removed(config.data_dir)
        return False
    return True


def _stop_refused_daemon(check: SuccessionCheck, control: RunControl, refusal: Refusal) -> None:
    check.store_refusal(refusal)
    log.error("this daemon stops" + " with its pods" * refusal.is_final, reason=refusal.message)
    control.request_stop(signal.SIGINT if refusal.is_final else signal.SIGTERM)


def _leave_group(data_dir: Path, control: RunControl) -> None:
    if not control.stop_signal:
        log.warning("this member was removed from its control plane, and stops with its pods")
        control.request_stop(signal.SIGINT)
    update_member_state(data_dir, removed=True)


async def spawn_member_actors(cluster: ClusterRuntime, control: RunControl) -> None:
    """Start the actors that admit members, keep the roster, monitor backups and follow the machine's address."""
    from orchestrator.cluster.members.admission import MemberAdmission
    from orchestrator.cluster.members.admission_route import ADMISSION_ACTOR
    from orchestrator.cluster.members.registrar import MemberRegistrar
    from orchestrator.cluster.network.builder import listens_on_all_addresses
    from orchestrator.cluster.specs import build_component_spec

    config, spawn = cluster.config, cluster.system.spawn
    store, client = cluster.store, cluster.client
    if cluster.peers is not None:
        from orchestrator.cluster.members.backup_monitor import BackupMonitor
        from orchestrator.daemon.backup_scheduler import find_cluster_dir, read_last_backup

        assert config.data_dir is not None
        registrar = partial(
            MemberRegistrar, store, client, config=config, peers=cluster.peers, proxies=cluster.member_nodes
        )
        await spawn(build_component_spec(registrar, "roster"))
        schedule = config.backup.schedule if config.backup else ""
        read_time = partial(read_last_backup, find_cluster_dir(config.data_dir))
        monitor = partial(BackupMonitor, store, config.member, schedule, read_time)
        await spawn(build_component_spec(monitor, "backup-monitor"))
    admission = partial(MemberAdmission, store, client, config=config, restart_daemon=control.request_restart)
    await spawn(build_component_spec(admission, ADMISSION_ACTOR))
    if listens_on_all_addresses(config):
        address = cluster.components.server_config.advertise_address
        await spawn(build_component_spec(partial(AddressWatcher, address, control.request_restart), "address"))
        if config.service_ipv6 is not None and (ipv6 := find_external_ipv6_address()):
            find_address = partial(find_ipv6_replacement, ipv6, list_host_names_and_addresses())
            watcher = partial(AddressWatcher, ipv6, control.request_restart, find_address)
            await spawn(build_component_spec(watcher, "ipv6-address"))


def find_ipv6_replacement(lost: str, known: Container[str]) -> str:
    """The address that is worth a restart; "" if there is none. ``known`` has the machine's addresses at the start.

    A private address, such as a VPN's, outlasts an outage, and a daemon that moved there would never move back.
    An address cannot be bound until duplicate address detection has ended.
    """
    if not (address := find_external_ipv6_address()):
        return ""
    is_fallback = not IPv6Address(address).is_global and (IPv6Address(lost).is_global or address in known)
    return "" if is_fallback else resolve_local_address(address)


async def spawn_incarnation_actors(cluster: ClusterRuntime, data_dir: Path) -> None:
    """Start the actors that report what the state does not know after it has gone back."""
    from orchestrator.cluster.incarnation.machines import NodeRecorder, VolumeAuditor
    from orchestrator.cluster.membership import list_node_names
    from orchestrator.cluster.specs import build_component_spec
    from orchestrator.daemon.predecessors import PredecessorWatcher

    components, own_nodes = cluster.components, frozenset(list_node_names(cluster.config))
    factories: dict[str, Callable[[], Actor]] = {
        "volume-auditor": partial(VolumeAuditor, components.informers, data_dir, components.ask_node_about_volume),
        "predecessors": partial(PredecessorWatcher, data_dir),
    }
    if cluster.node_factory.runtime != "simulated":  # Simulated nodes hold no files, and can be thousands.
        factories["node-recorder"] = partial(NodeRecorder, components.informers, data_dir, own_nodes)
    for name, factory in factories.items():
        await cluster.system.spawn(build_component_spec(factory, name))
