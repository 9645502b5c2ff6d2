"""``podium join``: run a node of a cluster whose control plane is on another machine."""

import argparse
import asyncio
import time
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

import msgspec

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.cli import last_start
from orchestrator.cli.background import launch_daemon, wait_for_starting_daemon
from orchestrator.cli.clusters.arguments import add_data_dir_arguments
from orchestrator.cli.clusters.files import check_not_partly_deleted, check_readable
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.cli.join_options import choose_node_name, load_node_config, require_token
from orchestrator.cli.token import parse_token
from orchestrator.client.nodes.joining import CA_HASH_PATTERN, NODE_NAME_SYNTAX, ClusterInfo
from orchestrator.cluster.config import DEFAULT_PORT, RUNTIMES, document
from orchestrator.cluster.errors import ConfigError, StartError
from orchestrator.cluster.host.addresses import find_source_address, resolve_host, resolve_local_address
from orchestrator.cluster.members.state_file import read_member_state
from orchestrator.daemon import datadir
from orchestrator.private_files import create_private_directory

if TYPE_CHECKING:
    from orchestrator.cli.members.rejoining import FormerNodes
    from orchestrator.daemon.joining.membership_file import Membership

TAINT_EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "server",
        nargs="?",
        type=parse_servers,
        help="https://HOST:PORT, or those of several members with commas between them; not needed to start again",
    )
    parser.add_argument("--token", type=parse_token, help="from `podium token create` on the server")
    parser.add_argument(
        "--ca-hash",
        "--discovery-token-ca-cert-hash",
        type=parse_ca_hash,
        metavar="sha256:HEX",
        help="hash of the cluster's CA, from `podium token create`",
    )
    parser.add_argument("--control-plane", action="store_true", help="also become a member of the control plane")
    parser.add_argument("--listen", help=f"HOST:PORT of a member's API (default 0.0.0.0:{DEFAULT_PORT})")
    parser.add_argument("--detach", "-d", action="store_true", help="run in the background")
    parser.add_argument("--runtime", choices=RUNTIMES, help="what runs containers (default auto)")
    parser.add_argument(
        "--node-name", type=parse_node_name, metavar="NAME", help="default: as before, or the host name"
    )
    parser.add_argument("--node-ip", metavar="ADDRESS", help="default: the address from which it reaches the server")
    parser.add_argument(
        "--labels", type=parse_labels, default={}, metavar="KEY=VALUE,...", help="labels of the new node"
    )
    parser.add_argument(
        "--taints", type=parse_taints, default=[], metavar="KEY=VALUE:EFFECT,...", help="taints of the new node"
    )
    parser.add_argument("--config", type=Path, help="a YAML file of settings, as for `podium up`")
    add_data_dir_arguments(parser, default=datadir.default_data_dir(), creates=True)


def parse_servers(text: str) -> list[str]:
    """Parses a comma-separated list of servers. Keeps their order and drops duplicates."""
    return list(dict.fromkeys(parse_server_url(url.strip()) for url in text.split(",")))


def parse_server_url(text: str) -> str:
    try:
        parts = urlsplit(text if "://" in text else f"https://{text}")
        port = parts.port or DEFAULT_PORT
    except ValueError as error:
        raise argparse.ArgumentTypeError(f"expected https://HOST:PORT, found {text!r}") from error
    if parts.scheme != "https" or not parts.hostname or parts.path.strip("/"):
        raise argparse.ArgumentTypeError(f"expected https://HOST:PORT, found {text!r}")
    host = format_url_host(parts.hostname)
    return f"https://{host}:{port}"


def parse_ca_hash(text: str) -> str:
    if CA_HASH_PATTERN.fullmatch(text) is None:
        raise argparse.ArgumentTypeError("expected sha256: and 64 hexadecimal digits, as `podium token create` prints")
    return text


def parse_node_name(text: str) -> str:
    if NODE_NAME_SYNTAX.fullmatch(text) is None:
        raise argparse.ArgumentTypeError(f"expected lower-case letters, digits, '-' and '.', found {text!r}")
    return text


def parse_labels(text: str) -> dict[str, str]:
    pairs = [item.partition("=") for item in text.split(",") if item]
    if not all(key and equals for key, equals, _ in pairs):
        raise argparse.ArgumentTypeError(f"expected KEY=VALUE,..., found {text!r}")
    return {key: value for key, _, value in pairs}


def parse_taints(text: str) -> list[dict[str, str]]:
    parsed = []
    for item in filter(None, text.split(",")):
        pair, _, effect = item.rpartition(":")
        key, _, value = pair.partition("=")
        if not key or effect not in TAINT_EFFECTS:
            raise argparse.ArgumentTypeError(
                f"expected KEY=VALUE:EFFECT with one of {', '.join(TAINT_EFFECTS)}, found {item!r}"
            )
        parsed.append({"key": key, "effect": effect, **({"value": value} if value else {})})
    return parsed


def run(options: argparse.Namespace) -> int:
    from orchestrator.daemon.joining import membership_file
    from orchestrator.daemon.joining.errors import JoinError
    from orchestrator.daemon.joining.process import format_joined_message
    from orchestrator.daemon.joining.process import run_joined_node as run_node

    data_dir: Path = options.data_dir.expanduser().absolute()
    check_not_partly_deleted("podium join", data_dir)
    check_readable("podium join", data_dir)
    contents = datadir.inspect_data_dir(data_dir)
    # The systemd unit of a node that has become a member still runs this command.
    if options.control_plane or (contents.kind is datadir.DataDirKind.MEMBER and not options.server):
        from orchestrator.cli.members.join import join_control_plane

        return join_control_plane(options, contents)
    if options.listen:
        raise CommandError("podium join: only a member of the control plane listens: add --control-plane", code=2)
    is_node = contents.kind is datadir.DataDirKind.NODE
    running = wait_for_starting_daemon(data_dir, "podium join") if is_node else datadir.read_record(data_dir)
    is_readdressing = is_node and (options.server or options.node_ip)
    try:
        if is_node and running is not None and not running.stopping and is_repeated_join(options, data_dir):
            print(f"The node has joined {running.url} already · pid {running.pid}{running.format_degradations()}")
            return 0
        if options.token:
            join_with_token(options, contents)
            running = None
        elif running is not None and (options.config or not is_readdressing):
            raise JoinError(format_running_message(data_dir, running))
        elif contents.kind not in (datadir.DataDirKind.EMPTY, datadir.DataDirKind.NODE):
            raise JoinError(format_own_cluster_message(data_dir))
        elif (stored_membership := membership_file.read_membership(data_dir)) is None:
            require_token(options)
        elif changed := list_changed_join_options(stored_membership, options, data_dir):
            raise JoinError(
                f"{', '.join(changed)} cannot change at a restart; on the server, label or taint the node, "
                "or delete the node and join again with a token"
            )
        elif is_readdressing or options.config:
            membership_file.write_membership(data_dir, update_membership(stored_membership, options, data_dir))
    except (JoinError, ConfigError, StartError) as error:
        raise CommandError(f"podium join: {error}") from error
    if running is not None:
        print("The node takes the new addresses within seconds · its pods keep running")
        return 0
    if not options.detach:
        return run_node(data_dir)
    began = time.monotonic()
    daemon = launch_daemon("podium join", data_dir, ["orchestrator.daemon.joining", "--data-dir", str(data_dir)])
    membership = membership_file.read_membership(data_dir)
    assert membership is not None, "it has just started"
    print(format_joined_message(daemon, membership.name, time.monotonic() - began))
    return 0


def is_repeated_join(options: argparse.Namespace, data_dir: Path) -> bool:
    """Whether the running node is what the command asks for, as after an interruption. Raises ``JoinError``."""
    from orchestrator.daemon.joining.discovery import discover_first_reachable_server
    from orchestrator.daemon.joining.membership_check import must_join_again
    from orchestrator.daemon.joining.membership_file import read_last_membership

    membership = read_last_membership(data_dir)
    if not options.detach or membership is None or list_changed_join_options(membership, options, data_dir):
        return False
    if options.config and reload_node_settings(membership, options, data_dir) != membership:
        return False
    if not options.token:
        return not (options.server or options.node_ip or membership.refusal)
    require_token(options)
    url, cluster = discover_first_reachable_server(options.server, options.ca_hash)
    is_same = url in membership.server_urls and cluster.authority == membership.cluster.authority
    return is_same and options.node_ip in (None, membership.address) and not must_join_again(data_dir, url, cluster)


def format_running_message(data_dir: Path, running: datadir.DaemonRecord) -> str:
    return f"Podium runs in {data_dir} · {running.url}; `{format_podium_command('down', data_dir)}` stops it"


def format_own_cluster_message(data_dir: Path) -> str:
    return f"{data_dir} has a cluster of its own; choose another with --data-dir"


def list_changed_join_options(membership: Membership, options: argparse.Namespace, data_dir: Path) -> list[str]:
    """The options of the command that differ from the node's, and that only a join with a token applies."""
    from orchestrator.daemon.runtime_choice import read_last_runtime

    runtimes = (None, "auto", membership.settings.get("runtime"), read_last_runtime(data_dir))
    is_unchanged = {
        "--runtime": options.runtime in runtimes,
        "--node-name": options.node_name in (None, membership.name),
        "--labels": options.labels.items() <= membership.labels.items(),
        "--taints": all(taint in membership.taints for taint in options.taints),
    }
    return [option for option, unchanged in is_unchanged.items() if not unchanged]


def update_membership(membership: Membership, options: argparse.Namespace, data_dir: Path) -> Membership:
    """The node's join state with the servers, the address and the settings of the command. Raises ``JoinError``."""
    from orchestrator.daemon.joining.discovery import confirm_server
    from orchestrator.daemon.joining.errors import JoinError

    if options.server:
        confirmed_url = ""
        if set(membership.server_urls).isdisjoint(options.server):
            try:
                confirmed_url = confirm_server(options.server, membership.cluster.authority)
            except JoinError as error:
                raise JoinError(f"{data_dir} belongs to a node of {membership.url}, and {error}") from error
        membership = replace_server_urls(membership, options.server, data_dir, confirmed_url)
    if options.node_ip:
        if not resolve_local_address(options.node_ip):
            raise JoinError(f"{options.node_ip!r} is not an address of this machine")
        membership = msgspec.structs.replace(membership, address=resolve_local_address(options.node_ip))
    return reload_node_settings(membership, options, data_dir) if options.config else membership


def replace_server_urls(
    membership: Membership, urls: Sequence[str], data_dir: Path, confirmed_url: str = ""
) -> Membership:
    """The node's join state with ``urls`` as its API servers.

    Raises ``JoinError`` unless the node knows one of them, or ``confirmed_url`` has proved to be of the same cluster.
    """
    from orchestrator.daemon.joining.errors import JoinError

    if {*membership.server_urls, confirmed_url}.isdisjoint(urls):
        raise JoinError(
            f"{data_dir} belongs to a node of {membership.url}; "
            "`podium token create` at the new server prints the command that joins it"
        )
    return msgspec.structs.replace(membership, url=urls[0], others=tuple(urls[1:]), discovered=())


def reload_node_settings(membership: Membership, options: argparse.Namespace, data_dir: Path) -> Membership:
    """The node's join state with its settings read again. The runtime is kept: it holds the node's containers."""
    runtime_setting = {"runtime": membership.settings.get("runtime", "auto")}
    return msgspec.structs.replace(membership, settings=document(load_node_config(options, data_dir)) | runtime_setting)


def join_with_token(options: argparse.Namespace, contents: datadir.DataDirContents) -> None:
    """Join with a token. A former node or server of the cluster keeps its name and volumes. Raises ``JoinError``."""
    from orchestrator.cli.members import rejoining
    from orchestrator.daemon.joining.bootstrap import build_token_access, join_cluster
    from orchestrator.daemon.joining.discovery import discover_first_reachable_server
    from orchestrator.daemon.joining.membership_file import read_last_membership

    data_dir, is_server = contents.path, contents.kind in rejoining.SERVER_KINDS
    require_token(options)
    url, cluster = discover_first_reachable_server(options.server, options.ca_hash)
    check_may_become_node(contents, url, cluster)
    former, previous = rejoining.read_former_nodes(contents, cluster), read_last_membership(data_dir)
    membership = keep_former_settings(build_membership(options, data_dir, url, cluster), options, former)
    try:
        create_private_directory(data_dir)
    except OSError as error:
        raise CommandError(
            f"podium join: cannot use {data_dir}: {error.strerror}; choose another with --data-dir"
        ) from error
    access = build_token_access(membership, options.token)
    rejoining.stop_former_daemon(data_dir, access, as_member=False, keep_pods=not is_server)
    pod_cidr = asyncio.run(join_cluster(data_dir, membership, options.token, rejoins=membership.name in former.names))
    was_server = any((data_dir / name).exists() for name in (datadir.LOG_FILE, datadir.REMOVED_STORE))
    if is_server or (was_server and (data_dir / datadir.ADMIN_KUBECONFIG).exists()):  # Or that join was interrupted.
        rejoining.discard_server_state(data_dir)
        for name in (last_start.FILE, datadir.ADMIN_KUBECONFIG):
            (data_dir / name).unlink(missing_ok=True)
    elif previous is not None and previous.pod_cidr != pod_cidr:  # The cluster no longer routes to their addresses.
        rejoining.end_former_pods(data_dir)


def check_may_become_node(contents: datadir.DataDirContents, url: str, cluster: ClusterInfo) -> None:
    """Raise ``JoinError`` for a server that is still needed, a running node that works, or a conflicting network."""
    from orchestrator.cli.members import rejoining
    from orchestrator.cluster.host.privileges import may_change_network
    from orchestrator.cluster.network.conflicts import explain_join_conflict
    from orchestrator.daemon.joining.errors import JoinError
    from orchestrator.daemon.joining.membership_check import must_join_again

    data_dir, running = contents.path, datadir.read_record(contents.path)
    is_new = contents.kind is datadir.DataDirKind.EMPTY
    if is_new and may_change_network() and (conflict := explain_join_conflict(cluster.service_cidr)):
        raise JoinError(conflict)
    if contents.kind in (datadir.DataDirKind.EMPTY, datadir.DataDirKind.NODE):
        if running is not None and not must_join_again(data_dir, url, cluster):
            raise JoinError(format_running_message(data_dir, running))
        return
    if contents.kind in rejoining.SERVER_KINDS:
        try:
            rejoining.check_same_cluster(contents, cluster)
        except JoinError:
            raise JoinError(format_own_cluster_message(data_dir)) from None
        if rejoining.has_left_control_plane(data_dir, url, cluster):
            return
        if state := read_member_state(data_dir):
            raise JoinError(
                f"{data_dir} holds member {state.member} of that cluster: `podium token create --control-plane` there "
                "prints the command for a member; to make it a node, remove the member first"
            )
    raise JoinError(format_own_cluster_message(data_dir))


def keep_former_settings(membership: Membership, options: argparse.Namespace, former: FormerNodes) -> Membership:
    """The join state with the former name, labels, taints and settings, except those that the command sets."""
    from orchestrator.kubelet.node.objects import merge_taints

    runtime = {"runtime": options.runtime} if options.runtime else {}
    return msgspec.structs.replace(
        membership,
        name=options.node_name or next(iter(former.names), membership.name),
        labels=options.labels or former.labels,
        taints=membership.taints if options.taints else merge_taints(former.taints, membership.taints),
        settings=membership.settings if options.config else membership.settings | former.settings | runtime,
    )


def build_membership(options: argparse.Namespace, data_dir: Path, url: str, cluster: Any) -> Membership:
    from orchestrator.cluster.nodes.node_settings import load_node_settings
    from orchestrator.daemon.joining.membership_file import Membership
    from orchestrator.kubelet.node.objects import merge_taints

    config = load_node_config(options, data_dir)
    name = options.node_name or find_previous_name(data_dir, url, cluster) or choose_node_name(options)
    server_address = resolve_host(urlsplit(url).hostname or "")
    return Membership(
        url=url,
        others=tuple(other_url for other_url in options.server if other_url != url),
        cluster=cluster,
        name=name,
        address=options.node_ip or find_source_address(server_address),
        server_address=server_address,
        labels=options.labels,
        taints=merge_taints(load_node_settings(config, name).taints, options.taints),
        settings=document(config),
    )


def find_previous_name(data_dir: Path, url: str, cluster: Any) -> str:
    """The name under which ``data_dir`` has joined this cluster before, if any. Local volumes are bound to the name."""
    from orchestrator.daemon.joining.membership_file import read_last_membership

    previous = read_last_membership(data_dir)
    if previous is None or (url not in previous.server_urls and previous.cluster.authority != cluster.authority):
        return ""
    return previous.name
