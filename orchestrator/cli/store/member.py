"""``podium store member``: list the members of the store, or change them one at a time."""

from __future__ import annotations

import argparse
import time
from pathlib import Path
from shlex import quote
from typing import Any

from orchestrator.cli import members
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.cli.store import add_data_dir_argument, gateway
from orchestrator.daemon import datadir

MEMBER_ACTIONS = {
    "promote": ("cluster/member/promote", "ID", "turn a learner that has caught up into a voter"),
    "remove": ("cluster/member/remove", "ID", "remove a member from the group; stop its process afterwards"),
    "move-leader": ("maintenance/transfer-leadership", "targetID", "transfer the leadership to this voter"),
}
"""Actions on one member: the gateway's path, the request field for the member's ID, and the help text."""


def arguments(parser: argparse.ArgumentParser) -> None:
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    list_parser = actions.add_parser("list", help="list the members")
    add_parser = actions.add_parser("add", help="add a learner and create its data directory and keys")
    add_parser.add_argument("address", metavar="HOST:PORT", help="address at which the other members reach it")
    parsers = [list_parser, add_parser]
    for name, (_, _, help_text) in MEMBER_ACTIONS.items():
        subparser = actions.add_parser(name, help=help_text)
        subparser.add_argument("member", type=int)
        parsers.append(subparser)
    for subparser in parsers:
        add_data_dir_argument(subparser)
        gateway.add_endpoint_argument(subparser)


def run(options: argparse.Namespace) -> int:
    if options.action == "list":
        print_members(request_from_any_member(options, "cluster/member/list"))
    elif options.action == "add":
        add_member(options)
    else:
        path, name, _ = MEMBER_ACTIONS[options.action]
        request_from_any_member(options, path, {name: str(options.member)})
        print_members(request_from_any_member(options, "cluster/member/list"))
    return 0


def print_members(response: dict[str, Any]) -> None:
    for member in response["members"]:
        role = "leader" if member.get("leader") else "learner" if member.get("isLearner") else "voter"
        protocol = [f"protocol {member['protocol']}"] if "protocol" in member else []
        print("  ".join([member["ID"], member["name"], role, *member.get("peerURLs", []), *protocol]))


def add_member(options: argparse.Namespace) -> None:
    if not datadir.list_member_directories(options.data_dir):
        raise CommandError(
            f"podium store: {options.data_dir} holds no group of members; "
            f"{format_podium_command('up --detach --members 3', options.data_dir)} creates one"
        )
    response = request_from_any_member(options, "cluster/member/add", {"peerURLs": [f"tcp://{options.address}"]})
    number = int(response["member"]["ID"])
    directory = members.create_member_directory(options.data_dir, number, f"tcp://{options.address}", time.time())
    print_members(response)
    join = f"podium up --detach --join {quote(str(directory))}"
    print(f"next: {join} (move the directory first if it is to run on another machine)")
    print(f"then: podium store member promote {number}")


def request_from_any_member(
    options: argparse.Namespace, path: str, body: dict[str, Any] | None = None
) -> dict[str, Any]:
    """Ask the members on this machine in turn until one answers; only the leader accepts a change.

    Raises ``CommandError`` when none answers.
    """
    member_directories = datadir.list_member_directories(options.data_dir)
    if options.endpoint or not member_directories:
        return gateway.send_request(options, path, body)
    last_error = CommandError("podium store: no member runs here")
    for directory in member_directories:
        if not gateway.get_socket_path(directory).exists():
            continue
        try:
            response = gateway.send_request(argparse.Namespace(endpoint=None, data_dir=Path(directory)), path, body)
            if response.get("members") and not any(member.get("leader") for member in response["members"]):
                last_error = CommandError(f"podium store: {directory} knows no leader")
                continue  # This member is partitioned, or was removed from the group.
            return response
        except CommandError as error:
            last_error = error
            if "does not lead" not in str(error) and "cannot ask" not in str(error):
                raise
    raise last_error
