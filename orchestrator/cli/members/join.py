"""``podium join --control-plane``: make this machine a member of another machine's control plane."""

from __future__ import annotations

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
from orchestrator.cli.members.admission import build_member_state, prepare_member_directory, request_admission
from orchestrator.cli.store import gateway
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.client.nodes.joining import Admission, AdmissionRequest, list_ca_hashes
from orchestrator.cluster.config import DEFAULT_PORT, parse_listen
from orchestrator.cluster.errors import ConfigError, StartError
from orchestrator.cluster.host.addresses import find_source_address, is_loopback_host, resolve_local_address
from orchestrator.cluster.host.ports import is_port_free
from orchestrator.cluster.members.location import choose_peer_address
from orchestrator.cluster.members.state_file import MemberState, read_member_state
from orchestrator.daemon import datadir
from orchestrator.daemon.datadir import DataDirKind
from orchestrator.daemon.joining.discovery import discover_first_reachable_server
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.private_files import create_private_directory

VOTE_SECONDS = 120.0
"""How long the command waits for the member's promotion. The member keeps trying after that."""
POLL_SECONDS = 0.2


def join_control_plane(options: argparse.Namespace, contents: datadir.DataDirContents) -> int:
    """Have this machine admitted unless it is a member already, then start it. Raises ``CommandError``."""
    data_dir = contents.path
    try:
        if _needs_admission(contents):
            _admit_machine(options, data_dir)
        elif options.ca_hash:
            _check_same_cluster(options, data_dir)
    except (JoinError, ConfigError, StartError) as error:
        raise CommandError(f"podium join: {error}") from error
    except OSError as error:
        raise CommandError(f"podium join: cannot use {error.filename or data_dir}: {error.strerror}") from error
    parser = argparse.ArgumentParser()
    up.arguments(parser)
    changes = last_start.extract_start_options(_select_start_options(options))
    arguments = argparse.Namespace(**vars(parser.parse_args([])) | {"detach": options.detach})
    code = up.run(last_start.apply_last_options(arguments, last_start.load_start_options(data_dir) | changes, data_dir))
    state = read_member_state(data_dir)
    if options.detach and state is not None and state.node_name:
        _wait_for_vote(data_dir, state.member)
    return code


def _needs_admission(contents: datadir.DataDirContents) -> bool:
    """Whether the directory is empty, or is that of a member that was removed or has lost its log."""
    if contents.kind is DataDirKind.EMPTY:
        return True
    if contents.kind is not DataDirKind.MEMBER:
        remedy = f"choose another with --data-dir, or delete it with `{format_podium_command('reset', contents.path)}`"
        raise CommandError(f"podium join: {contents.path} holds {contents.kind.value}; {remedy}")
    state = read_member_state(contents.path)
    is_finished = (state is not None and state.removed) or datadir.has_lost_log(contents.path)
    return is_finished and datadir.read_process_id(contents.path) is None


def _check_same_cluster(options: argparse.Namespace, data_dir: Path) -> None:
    """Raise ``CommandError`` if the command names another cluster than the cluster of the member in ``data_dir``."""
    try:
        hashes = list_ca_hashes((data_dir / "pki" / "ca.crt").read_text())
    except (OSError, ValueError):
        return  # The start recreates the file, or names it.
    if options.ca_hash not in hashes:
        reset = format_podium_command("reset", data_dir)
        raise CommandError(f"podium join: {data_dir} holds a member of another cluster; `{reset}` deletes it")


def _select_start_options(options: argparse.Namespace) -> argparse.Namespace:
    """The options of ``podium up`` that this command line has."""
    return argparse.Namespace(**{name: getattr(options, name, None) for name in last_start.OPTIONS})


def _admit_machine(options: argparse.Namespace, data_dir: Path) -> None:
    """Everything that can be checked on this machine is checked before the cluster is changed."""
    require_token(options)
    config, node_name = load_node_config(options, data_dir), choose_node_name(options)
    url, cluster = discover_first_reachable_server(options.server, options.ca_hash)
    host = options.node_ip or find_source_address(urlsplit(url).hostname or "")
    if not resolve_local_address(host):
        raise JoinError(f"{host!r} is not an address of this machine: choose another with --node-ip")
    listen = _choose_listen_address(parse_listen(options.listen) if options.listen else config.listen, host)
    create_private_directory(data_dir)
    start_options = last_start.extract_start_options(_select_start_options(options))
    last_start.save_start_options(data_dir, start_options | {"listen": listen})
    others = tuple(other for other in options.server if other != url)
    access = ClusterAccess(url, authority=cluster.authority.encode(), token=options.token, others=others)
    admission = request_admission("podium join", access, AdmissionRequest(choose_peer_address(host), node_name))
    node = {"node_name": node_name, "labels": options.labels, "taints": options.taints}
    state: MemberState = msgspec.structs.replace(build_member_state(admission), **node)
    prepare_member_directory(data_dir, admission, state)
    _print_admission(admission, data_dir)


def _choose_listen_address(requested: tuple[str, int] | None, machine_address: str) -> str:
    """The ``HOST:PORT`` of this member's API. Raises ``JoinError`` if the port is in use."""
    any_host = "::" if ":" in machine_address else "0.0.0.0"
    host, port = requested or ((machine_address, 0) if is_loopback_host(machine_address) else (any_host, DEFAULT_PORT))
    if not is_port_free(host, port):
        raise JoinError(f"something listens on port {port} already; choose another with --listen HOST:PORT")
    return f"{format_url_host(host)}:{port}"


def _print_admission(admission: Admission, data_dir: Path) -> None:
    replaced = "".join(f", in place of member {member}" for member in admission.replaced_members)
    print(f"This machine is member {admission.member}{replaced} · it catches up before it votes", flush=True)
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
    raise CommandError(
        f"podium join: member {member} has no vote yet: check that the members reach each other's ports; "
        f"{data_dir / 'daemon.log'} has the details"
    )
