"""``podium store member``: list the members of the store, or change them one at a time."""

import argparse
from contextlib import suppress
from shlex import quote
from typing import TYPE_CHECKING, Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.cli.store import add_data_dir_argument, add_keys_argument, gateway
from orchestrator.cluster.errors import StartError
from orchestrator.daemon import datadir
from orchestrator.daemon.datadir import find_admin_kubeconfig
from orchestrator.version import __version__

if TYPE_CHECKING:
    from orchestrator.cluster.members.state_file import MemberState

MEMBER_ACTIONS = {
    "promote": ("cluster/member/promote", "ID", "turn a learner that has caught up into a voter"),
    "remove": ("cluster/member/remove", "ID", "remove a member from the group; its daemon stops with its pods"),
    "move-leader": ("maintenance/transfer-leadership", "targetID", "transfer the leadership to this voter"),
}
"""Actions on one member: the gateway's path, the request field for the member's ID, and the help text."""


def arguments(parser: argparse.ArgumentParser) -> None:
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    list_parser = actions.add_parser("list", help="list the members")
    add_parser = actions.add_parser("add", help="add a learner and create its data directory and keys")
    add_parser.add_argument("address", metavar="HOST:PORT", help="address at which the other members reach it")
    update_parser = actions.add_parser("update", help="tell a stopped member the new address of another member")
    update_parser.add_argument("member", type=int, help="ID of the member")
    update_parser.add_argument("address", metavar="HOST:PORT", help="its new address")
    recover_parser = actions.add_parser(
        "recover", help="continue with this stopped member alone, after losing a majority"
    )
    recover_parser.add_argument("--yes", action="store_true", help="recover, although acknowledged writes may be lost")
    add_keys_argument(recover_parser)
    for subparser in (update_parser, recover_parser):
        add_data_dir_argument(subparser)
    parsers = [list_parser, add_parser]
    for name, (_, _, help_text) in MEMBER_ACTIONS.items():
        subparser = actions.add_parser(name, help=help_text)
        subparser.add_argument("member", type=int, help="ID of the member")
        parsers.append(subparser)
    for subparser in parsers:
        add_data_dir_argument(subparser)
        gateway.add_endpoint_argument(subparser)


def run(options: argparse.Namespace) -> int:
    if options.action == "list":
        print_members(options, request_from_any_member(options, "cluster/member/list"))
    elif options.action == "add":
        add_member(options)
    elif options.action in ("update", "recover"):
        from orchestrator.cli.members.repair import recover_member, update_member_address

        (recover_member if options.action == "recover" else update_member_address)(options)
    else:
        path, name, _ = MEMBER_ACTIONS[options.action]
        response = request_from_any_member(options, path, {name: str(options.member)})
        print_members(
            options, response if "members" in response else request_from_any_member(options, "cluster/member/list")
        )
        if options.action == "remove" and is_on_etcd(options):
            print(
                f"next: revoke the etcd credentials of member {options.member}, which still give access to all objects"
            )
    return 0


def print_members(options: argparse.Namespace, response: dict[str, Any]) -> None:
    state = read_running_member(options)
    latest_addresses = state.addresses if state else {}
    for member in response["members"]:
        role = "leader" if member.get("leader") else "learner" if member.get("isLearner") else "voter"
        role = "on-etcd" if state and state.store else role
        protocol = [f"protocol {member['protocol']}"] if "protocol" in member else []
        latest_address = latest_addresses.get(int(member["ID"]))
        addresses = [latest_address] if latest_address else member.get("peerURLs", [])
        print("  ".join([member["ID"], member["name"], role, *addresses, *protocol]))


def read_running_member(options: argparse.Namespace) -> MemberState | None:
    """The state of a running member. It has the latest addresses, while the store has only the first addresses."""
    from orchestrator.cluster.members.state_file import read_member_state

    if options.endpoint:
        return None
    daemon_dir = next(iter(datadir.inspect_data_dir(options.data_dir).find_running_daemons()), options.data_dir)
    with suppress(StartError):
        return read_member_state(daemon_dir)
    return None


def is_on_etcd(options: argparse.Namespace) -> bool:
    state = read_running_member(options)
    return state is not None and bool(state.store)


def add_member(options: argparse.Namespace) -> None:
    """Add a learner. For a cluster, as opposed to a store at ``--endpoint``, also create the learner's directory."""
    from orchestrator.cli.members import admission
    from orchestrator.client.kubeconfig import load_kubeconfig
    from orchestrator.client.nodes.joining import AdmissionRequest

    address = f"tcp://{options.address}"
    if options.endpoint:
        print_members(options, gateway.send_request(options, "cluster/member/add", {"peerURLs": [address]}))
        return
    contents = datadir.inspect_data_dir(options.data_dir)
    daemon_dir = next(iter(contents.find_running_daemons()), None)
    if daemon_dir is None or contents.kind is datadir.DataDirKind.NODE:
        raise CommandError(f"podium store: no member runs in {contents.path}, which holds {contents.kind.value}")
    access = load_kubeconfig(find_admin_kubeconfig(daemon_dir))
    admitted = admission.request_admission("podium store", access, AdmissionRequest(address, release=__version__))
    directory = options.data_dir / f"member-{admitted.member}"
    try:
        admission.prepare_member_directory(directory, admitted, admission.build_member_state(admitted))
    except OSError as error:
        raise CommandError(f"podium store: cannot create {directory}: {error.strerror}") from error
    print_members(options, request_from_any_member(options, "cluster/member/list"))
    join = f"podium up --detach --join {quote(str(directory))}"
    print(f"next: {join} (move the directory first if it is to run on another machine)")
    print(f"then: {format_podium_command(f'store member promote {admitted.member}', options.data_dir)}")


def request_from_any_member(
    options: argparse.Namespace, path: str, body: dict[str, Any] | None = None
) -> dict[str, Any]:
    """Ask the members on this machine in turn, until a member answers that knows a leader. Raises ``CommandError``."""
    daemon_dirs = datadir.inspect_data_dir(options.data_dir).daemon_dirs
    if options.endpoint or len(daemon_dirs) == 1:
        return gateway.send_request(options, path, body)
    last_error = CommandError("podium store: no member runs here")
    for directory in filter(datadir.read_record, daemon_dirs):
        try:
            response = gateway.send_request(argparse.Namespace(endpoint=None, data_dir=directory), path, body)
            needs_leader = path.endswith("/list") and not is_on_etcd(options)
            if needs_leader and not any(member.get("leader") for member in response["members"]):
                last_error = CommandError(f"podium store: {directory} knows no leader")
                continue  # This member is partitioned, or was removed from the group.
            return response
        except CommandError as error:
            last_error = error
            if not any(text in str(error) for text in ("does not lead", "knows no leader", "cannot ask")):
                raise
    raise last_error
