"""The steps of ``podium join`` on a machine that has been part of a cluster before. Its volumes always stay."""

import argparse
import asyncio
import io
import shutil
from contextlib import redirect_stdout, suppress
from pathlib import Path
from typing import Any, NamedTuple

from orchestrator.cli import down, last_start, up
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.cli.remote.connection import ApiConnection, ApiError
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.client.nodes.joining import CONTROL_PLANE_GROUP, ClusterInfo, list_ca_hashes
from orchestrator.cluster.cleanup import remove_orphaned_pods
from orchestrator.cluster.config import ClusterConfig, document
from orchestrator.cluster.incarnation.record import (
    RECORD_FILE,
    IncarnationRecord,
    is_rolled_back,
    read_incarnation_record,
    read_refusal,
)
from orchestrator.cluster.members.state_file import SHARED_SETTINGS, apply_member_state, read_member_state
from orchestrator.cluster.membership import NODE_NAMES_FILE, list_node_names
from orchestrator.daemon import datadir
from orchestrator.daemon.datadir import DataDirContents, DataDirKind
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.daemon.joining.membership_file import read_certified_name, read_last_membership
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.pki.errors import PkiError
from orchestrator.pki.key_directory import KeyDirectory
from orchestrator.pki.keyring import Keyring

SERVER_KINDS = (DataDirKind.MEMBER, DataDirKind.SINGLE, DataDirKind.EXTERNAL)
REVIEW_PATH = "/apis/authentication.k8s.io/v1/selfsubjectreviews"
REQUEST_SECONDS = 15.0


class FormerNodes(NamedTuple):
    """The nodes that a machine has run in a cluster. Local volumes are bound to their names."""

    names: tuple[str, ...] = ()
    labels: dict[str, str] = {}  # noqa: RUF012
    taints: list[dict[str, str]] = []  # noqa: RUF012
    settings: dict[str, Any] = {}  # noqa: RUF012
    """The settings that the machine has had as a joined node. A server has further settings in its start options."""


def read_former_nodes(contents: DataDirContents, cluster: ClusterInfo) -> FormerNodes:
    """The nodes that the data directory has run in ``cluster``. Raises ``ConfigError`` and ``StartError``."""
    data_dir = contents.path
    if contents.kind not in SERVER_KINDS:
        membership = read_last_membership(data_dir)
        if membership is None:
            return FormerNodes(tuple(filter(None, [read_certified_name(data_dir, cluster)])))
        if not membership.belongs_to(cluster):
            return FormerNodes()
        defaults = document(ClusterConfig())
        settings = {name: value for name, value in membership.settings.items() if value != defaults.get(name)}
        settings.pop("dataDir", None)
        return FormerNodes((membership.name,), membership.labels, membership.taints, settings)
    state = read_member_state(data_dir)
    settings = {name: value for name, value in (state.settings if state else {}).items() if name not in SHARED_SETTINGS}
    if state is not None and state.node_name:
        return FormerNodes((state.node_name,), state.labels, state.taints, settings)
    start_options = last_start.load_start_options(data_dir)
    arguments = build_start_arguments(data_dir, start_options)
    config_in_group = None if start_options else up.find_config_in_group(arguments, data_dir, with_removed=True)
    config = config_in_group or up.build_cluster_config(arguments)
    return FormerNodes(tuple(list_node_names(apply_member_state(config, state) if state else config)))


def build_start_arguments(data_dir: Path, start_options: last_start.StartOptions) -> argparse.Namespace:
    """The arguments of a ``podium up`` with these options."""
    parser = argparse.ArgumentParser()
    up.arguments(parser)
    return last_start.apply_last_options(parser.parse_args([f"--data-dir={data_dir}"]), start_options, data_dir)


def check_same_cluster(contents: DataDirContents, cluster: ClusterInfo) -> None:
    """Raise ``JoinError`` if the data directory holds a server or a node of another cluster."""
    data_dir = contents.path
    if contents.kind is DataDirKind.NODE:
        membership = read_last_membership(data_dir)
        is_same, role = membership is None or membership.belongs_to(cluster), "a node of another cluster"
    else:
        cluster_id, keyring = (
            (read_incarnation_record(data_dir) or IncarnationRecord()).cluster_id,
            _read_keys(data_dir),
        )
        is_known = keyring is not None or bool(cluster_id and cluster.id)
        is_same = cluster.is_same_cluster(cluster_id, keyring.founding_authority if keyring else "")
        is_member = contents.kind is DataDirKind.MEMBER
        is_same |= is_member and not is_known  # Without keys, a member can only join again.
        role = "a member of another cluster" if is_member else contents.kind.value
    if not is_same:
        raise JoinError(f"{data_dir} holds {role}; {format_other_directory_hint(data_dir)}")


def format_other_directory_hint(data_dir: Path) -> str:
    reset = format_podium_command("reset", data_dir)
    return f"choose another with --data-dir, or delete it and its volumes with `{reset}`"


def has_left_control_plane(data_dir: Path, url: str, cluster: ClusterInfo) -> bool:
    """Whether the control plane has gone on without the server in ``data_dir``.

    Raises ``JoinError`` if it is the server at ``url`` that has been left behind.
    """
    state, record = read_member_state(data_dir), read_incarnation_record(data_dir) or IncarnationRecord()
    if record.is_superseded or (state is not None and state.removed):
        return True
    own, theirs = record.incarnation, cluster.incarnation or record.incarnation
    if theirs.began < own.began:
        create_token = format_podium_command("token create --control-plane", data_dir)
        raise JoinError(
            f"{url} has an earlier incarnation than {data_dir}, whose state comes from {own.format_origin()}; "
            f"`{create_token}` here prints the command that joins that machine to this one"
        )
    return theirs.began > own.began


def has_lost_votes_or_keys(data_dir: Path, cluster: ClusterInfo) -> bool:
    """Whether the member in ``data_dir`` is still in the control plane, but can no longer take part."""
    if cluster.on_etcd:
        state = read_member_state(data_dir)
        if read_refusal(data_dir) or (state is not None and not state.store) or (data_dir / datadir.LOG_FILE).exists():
            return True
    elif datadir.has_lost_log(data_dir) and datadir.read_process_id(data_dir) is None:
        return True
    keyring = _read_keys(data_dir)
    has_other_keys = keyring is not None and (
        list_ca_hashes(keyring.format_authorities())[0] not in list_ca_hashes(cluster.authority)
    )
    return has_other_keys or is_rolled_back(data_dir, read_incarnation_record(data_dir))


def _read_keys(data_dir: Path) -> Keyring | None:
    """The keyring; None if it has no usable authority."""
    with suppress(PkiError, OSError, ValueError):
        keyring = KeyDirectory(data_dir / "pki").read_keyring()
        if list_ca_hashes(keyring.format_authorities()):
            return keyring
    return None


def stop_former_daemon(data_dir: Path, access: ClusterAccess, *, as_member: bool, keep_pods: bool) -> None:
    """Stop the daemon of ``data_dir``, unless the token of ``access`` cannot succeed. Raises ``JoinError``."""
    if datadir.read_record(data_dir) or datadir.read_process_id(data_dir):
        _check_token(access, as_member=as_member)
        print(f"Stopping the daemon in {data_dir} to join again · its volumes stay", flush=True)
        options = argparse.Namespace(data_dir=data_dir, keep_containers=keep_pods, shutdown=False, grace_period=None)
        with redirect_stdout(io.StringIO()):
            down.stop_daemon(options, data_dir)
    if not keep_pods:
        end_former_pods(data_dir)


def end_former_pods(data_dir: Path) -> None:
    """End the pods that an earlier daemon has left running. Raises ``JoinError``."""
    try:
        asyncio.run(remove_orphaned_pods(data_dir))
    except RuntimeFailure as failure:
        raise JoinError(f"cannot end the former pods of this machine: {failure.message}") from failure


def _check_token(access: ClusterAccess, *, as_member: bool) -> None:
    create_token = f"`podium token create{' --control-plane' * as_member}` there makes"
    connection = ApiConnection(access, REQUEST_SECONDS)
    try:
        body = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}
        groups = connection.request("POST", REVIEW_PATH, body=body)[1]["status"]["userInfo"].get("groups") or ()
    except CommandError as error:
        if isinstance(error, ApiError) and error.code == 401:
            raise JoinError(
                f"{access.server} does not know this token, or it has ended: {create_token} another"
            ) from error
        return  # The join itself repeats its request, or explains the failure.
    finally:
        connection.close()
    if (CONTROL_PLANE_GROUP in groups) != as_member:
        role = "members" if as_member else "nodes"
        raise JoinError(f"this token does not admit {role}: {create_token} one that does")


def discard_server_state(data_dir: Path) -> None:
    """Set the log of a former server aside, and delete its keys and its place in the control plane."""
    if (data_dir / "store").exists():
        shutil.rmtree(data_dir / datadir.REMOVED_STORE, ignore_errors=True)
        (data_dir / "store").rename(data_dir / datadir.REMOVED_STORE)
    for name in (datadir.MEMBER_FILE, datadir.JOIN_FILE, "kubeconfig", RECORD_FILE, NODE_NAMES_FILE):
        (data_dir / name).unlink(missing_ok=True)
    for name in ("pki", "history"):
        shutil.rmtree(data_dir / name, ignore_errors=True)
