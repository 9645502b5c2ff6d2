"""``podium join --control-plane``: make this machine a member of another machine's control plane."""

import argparse
import time
from pathlib import Path
from urllib.parse import urlsplit

import msgspec

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.cli import last_start, up
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.cli.join_options import choose_node_name, load_node_config, require_token
from orchestrator.cli.members import rejoining, was_removed
from orchestrator.cli.members.admission import build_member_state, prepare_member_directory, request_admission
from orchestrator.cli.store import gateway
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.client.nodes.joining import Admission, AdmissionRequest, ClusterInfo
from orchestrator.cluster.config import DEFAULT_PORT, parse_listen
from orchestrator.cluster.errors import ConfigError, StartError
from orchestrator.cluster.host.addresses import find_source_address, is_loopback_host, resolve_local_address
from orchestrator.cluster.host.ports import is_port_free
from orchestrator.cluster.incarnation.record import read_refusal
from orchestrator.cluster.members.location import choose_peer_address
from orchestrator.cluster.members.state_file import MemberState, read_member_state
from orchestrator.daemon import datadir
from orchestrator.daemon.datadir import DataDirKind
from orchestrator.daemon.encryption_key import register_key_user
from orchestrator.daemon.joining.discovery import discover_first_reachable_server
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.private_files import create_private_directory
from orchestrator.version import __version__

VOTE_SECONDS = 120.0
"""How long the command waits for the member's promotion. The member keeps trying after that."""
POLL_SECONDS = 0.2
DEFAULT_KEY_FILE = "store.keys"


def join_control_plane(options: argparse.Namespace, contents: datadir.DataDirContents) -> int:
    """Have this machine admitted unless the cluster still counts on it as a member, then start it.

    Raises ``CommandError``.
    """
    data_dir = contents.path
    _admit_if_needed(options, contents)
    try:
        code = _start_member(options, data_dir)
    except CommandError:
        if not (options.token and was_removed(data_dir)):
            raise
        code = 1
    if code and options.token and was_removed(data_dir):  # Only the other members know of a removal while it was down.
        _wait_for_exit(data_dir)
        _admit_if_needed(options, contents)
        return _start_member(options, data_dir)
    return code


def _start_member(options: argparse.Namespace, data_dir: Path) -> int:
    changes = last_start.extract_start_options(_select_start_options(options))
    arguments = rejoining.build_start_arguments(data_dir, last_start.load_start_options(data_dir) | changes)
    arguments.detach = options.detach
    code = up.run(arguments)
    state = read_member_state(data_dir)
    if options.detach and state is not None and not state.store and (state.node_name or state.promotes_itself):
        _wait_for_vote(data_dir, state.member)
    return code


def _wait_for_exit(data_dir: Path) -> None:
    deadline = time.monotonic() + VOTE_SECONDS
    while datadir.read_process_id(data_dir) and time.monotonic() < deadline:
        time.sleep(POLL_SECONDS)


def _admit_if_needed(options: argparse.Namespace, contents: datadir.DataDirContents) -> None:
    """Ask the server of the command whether this machine is one of its members, and have it admitted otherwise."""
    data_dir, kind = contents.path, contents.kind
    if kind is DataDirKind.MEMBER and not options.server:
        return
    occupied = f"{data_dir} holds {kind.value}; {rejoining.format_other_directory_hint(data_dir)}"
    if kind not in (DataDirKind.EMPTY, DataDirKind.NODE, *rejoining.SERVER_KINDS):
        raise CommandError(f"podium join: {occupied}")
    require_token(options)
    try:
        url, cluster = discover_first_reachable_server(options.server, options.ca_hash)
        if kind is not DataDirKind.EMPTY:
            rejoining.check_same_cluster(contents, cluster)
        if kind in rejoining.SERVER_KINDS and not rejoining.has_left_control_plane(data_dir, url, cluster):
            if kind is DataDirKind.SINGLE and not cluster.on_etcd:
                raise JoinError(f"{data_dir} holds the only member of that cluster: run the command on another machine")
            if not rejoining.has_lost_votes_or_keys(data_dir, cluster):
                return
        _admit_machine(options, contents, url, cluster)
    except (JoinError, ConfigError, StartError) as error:
        raise CommandError(f"podium join: {error}") from error
    except OSError as error:
        raise CommandError(f"podium join: cannot use {error.filename or data_dir}: {error.strerror}") from error


def _select_start_options(options: argparse.Namespace) -> argparse.Namespace:
    """The options of ``podium up`` that this command line has. A member's state has its ``--node-ip``."""
    return argparse.Namespace(**{name: getattr(options, name, None) for name in last_start.OPTIONS} | {"node_ip": None})


def _admit_machine(
    options: argparse.Namespace, contents: datadir.DataDirContents, url: str, cluster: ClusterInfo
) -> None:
    """Everything that can be checked on this machine is checked before the cluster is changed."""
    data_dir, former = contents.path, rejoining.read_former_nodes(contents, cluster)
    config = load_node_config(options, data_dir)
    node_names = former.names if former.names and not options.node_name else (choose_node_name(options),)
    host = options.node_ip or find_source_address(urlsplit(url).hostname or "")
    if not resolve_local_address(host):
        raise JoinError(f"{host!r} is not an address of this machine: choose another with --node-ip")
    others = tuple(other for other in options.server if other != url)
    access = ClusterAccess(url, authority=cluster.authority.encode(), token=options.token, others=others)
    last_options = last_start.load_start_options(data_dir) if contents.kind in rejoining.SERVER_KINDS else {}
    start_options = last_start.extract_start_options(_select_start_options(options))
    etcd_proof, key_file = "", None
    if cluster.on_etcd:
        from orchestrator.cli.members.etcd_access import prove_etcd_access

        arguments = rejoining.build_start_arguments(data_dir, last_options | start_options)
        member_config = up.build_cluster_config(arguments)
        etcd_proof = prove_etcd_access(member_config, access, choose_peer_address(host))
        key_file = member_config.encryption_keys
    elif config.store:
        raise JoinError(f"{url} does not keep its state in {config.store}")
    requested = parse_listen(options.listen) if options.listen else config.listen
    if contents.kind in rejoining.SERVER_KINDS:  # Its daemon may hold the port.
        rejoining.stop_former_daemon(data_dir, access, as_member=True, keep_pods=False)
    listen = _choose_listen_address(requested or _find_last_listen_address(last_options, host), host)
    if contents.kind is DataDirKind.NODE:
        rejoining.stop_former_daemon(data_dir, access, as_member=True, keep_pods=True)
    create_private_directory(data_dir)
    if len(node_names) > 1:
        start_options["nodes"] = len(node_names)
    last_start.save_start_options(data_dir, last_options | start_options | {"listen": listen})
    rejoins = node_names[0] in former.names and contents.kind is not DataDirKind.EMPTY
    address = choose_peer_address(host, on_etcd=cluster.on_etcd)
    request = AdmissionRequest(address, node_names[0], rejoins, release=__version__, etcd_proof=etcd_proof)
    admission = request_admission("podium join", access, request)
    key_setting = _save_secret_keys(admission.secret_keys, key_file, data_dir) if admission.secret_keys else {}
    state: MemberState = msgspec.structs.replace(
        build_member_state(admission),
        node_name=node_names[0] if len(node_names) == 1 else "",
        promotes_itself=len(node_names) > 1,
        labels=options.labels or former.labels,
        taints=options.taints or former.taints,
        settings=former.settings | admission.settings | key_setting,
    )
    prepare_member_directory(data_dir, admission, state, node_names)
    _print_admission(admission, data_dir)


def _save_secret_keys(lines: list[str], key_file: Path | None, data_dir: Path) -> dict[str, str]:
    """Add the keys of the Secrets in etcd to this machine's key file, and return the setting that names the file."""
    from orchestrator.store.log.encryption import append_keys

    path = key_file or data_dir.resolve() / DEFAULT_KEY_FILE
    register_key_user(path, data_dir)
    if append_keys(path, lines):
        advice = "" if key_file else "; move it out of the data directory, and set encryptionKeys"
        print(f"note: the key of the Secrets is now in {path}{advice}", flush=True)
    return {"encryptionKeys": str(path)}


def _find_last_listen_address(last_options: last_start.StartOptions, machine_address: str) -> tuple[str, int] | None:
    """The address at which this machine has served before, if that is free and other members can reach it."""
    if "listen" not in last_options:
        return None
    host, port = parse_listen(last_options["listen"])
    is_reachable = is_loopback_host(machine_address) or not is_loopback_host(host)
    return (host, port) if is_reachable and is_port_free(host, port) else None


def _choose_listen_address(requested: tuple[str, int] | None, machine_address: str) -> str:
    """The ``HOST:PORT`` of this member's API. Raises ``JoinError`` if the port is in use."""
    any_host = "::" if ":" in machine_address else "0.0.0.0"
    host, port = requested or ((machine_address, 0) if is_loopback_host(machine_address) else (any_host, DEFAULT_PORT))
    if not is_port_free(host, port):
        raise JoinError(f"something listens on port {port} already; choose another with --listen HOST:PORT")
    return f"{format_url_host(host)}:{port}"


def _print_admission(admission: Admission, data_dir: Path) -> None:
    replaced = "".join(f", in place of member {member}" for member in admission.replaced_members)
    detail = "the state is in etcd" if "store" in admission.settings else "it catches up before it votes"
    print(f"This machine is member {admission.member}{replaced} · {detail}", flush=True)
    for member in admission.lost_members:
        remove = format_podium_command(f"store member remove {member}", data_dir)
        print(f"note: member {member} is not reachable; if it is gone for good, run `{remove}`", flush=True)


def _wait_for_vote(data_dir: Path, member: int) -> None:
    """Wait until the member has been promoted, and print the size of the group. Raises ``CommandError``."""
    deadline = time.monotonic() + VOTE_SECONDS
    while datadir.read_process_id(data_dir) and time.monotonic() < deadline:
        if datadir.read_record(data_dir):
            response = gateway.send_request(argparse.Namespace(endpoint=None, data_dir=data_dir), "cluster/member/list")
            voters = [int(entry["ID"]) for entry in response["members"] if not entry.get("isLearner")]
            if member in voters:
                warning = "; add a third member, because two cannot lose either" if len(voters) == 2 else ""
                print(f"Member {member} votes · the control plane has {len(voters)} voters{warning}")
                return
        time.sleep(POLL_SECONDS)
    if refusal := read_refusal(data_dir):
        raise CommandError(f"podium join: {refusal}")
    raise CommandError(
        f"podium join: member {member} has no vote yet: check that the members reach each other's ports; "
        f"{data_dir / 'daemon.log'} has the details"
    )
