"""``podium store member``: list the members of the store, or change them one at a time."""

from __future__ import annotations

import argparse
import time
from pathlib import Path
from shlex import quote
from typing import Any

from orchestrator.cli import members
from orchestrator.cli.hints import podium
from orchestrator.cli.store import gateway, place
from orchestrator.cli.terminal import CommandError

ONE = {
    "promote": ("cluster/member/promote", "ID", "turn a learner that has caught up into a voter"),
    "remove": ("cluster/member/remove", "ID", "remove a member from the group; stop its process afterwards"),
    "move-leader": ("maintenance/transfer-leadership", "targetID", "transfer the leadership to this voter"),
}
"""Actions on one member: the gateway's path, the request field for the member's ID, and the help text."""


def arguments(parser: argparse.ArgumentParser) -> None:
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    listing = actions.add_parser("list", help="list the members")
    adding = actions.add_parser("add", help="add a learner and create its data directory and keys")
    adding.add_argument("address", metavar="HOST:PORT", help="address at which the other members reach it")
    parsers = [listing, adding]
    for name, (_, _, help) in ONE.items():
        inner = actions.add_parser(name, help=help)
        inner.add_argument("member", type=int)
        parsers.append(inner)
    for inner in parsers:
        place(inner)
        gateway.arguments(inner)


def run(options: argparse.Namespace) -> int:
    if options.action == "list":
        show(ask(options, "cluster/member/list"))
    elif options.action == "add":
        add(options)
    else:
        path, name, _ = ONE[options.action]
        ask(options, path, {name: str(options.member)})
        show(ask(options, "cluster/member/list"))
    return 0


def show(answer: dict[str, Any]) -> None:
    for member in answer["members"]:
        role = "leader" if member.get("leader") else "learner" if member.get("isLearner") else "voter"
        protocol = [f"protocol {member['protocol']}"] if "protocol" in member else []
        print("  ".join([member["ID"], member["name"], role, *member.get("peerURLs", []), *protocol]))


def add(options: argparse.Namespace) -> None:
    if not members.directories(options.data_dir):
        raise CommandError(
            f"podium store: {options.data_dir} holds no group of members; "
            f"{podium('up --detach --members 3', options.data_dir)} creates one"
        )
    answer = ask(options, "cluster/member/add", {"peerURLs": [f"tcp://{options.address}"]})
    number = int(answer["member"]["ID"])
    directory = members.prepare(options.data_dir, number, f"tcp://{options.address}", time.time())
    show(answer)
    join = f"podium up --detach --join {quote(str(directory))}"
    print(f"next: {join} (move the directory first if it is to run on another machine)")
    print(f"then: podium store member promote {number}")


def ask(options: argparse.Namespace, path: str, body: dict[str, Any] | None = None) -> dict[str, Any]:
    """Ask the members on this machine in turn until one answers; only the leader accepts a change.

    Raises ``CommandError`` when none answers.
    """
    together = members.directories(options.data_dir)
    if options.endpoint or not together:
        return gateway.ask(options, path, body)
    failed = CommandError("podium store: no member runs here")
    for directory in together:
        if not gateway.socket_path(directory).exists():
            continue
        try:
            answer = gateway.ask(argparse.Namespace(endpoint=None, data_dir=Path(directory)), path, body)
            if answer.get("members") and not any(member.get("leader") for member in answer["members"]):
                failed = CommandError(f"podium store: {directory} knows no leader")
                continue  # This member is partitioned, or was removed from the group.
            return answer
        except CommandError as error:
            failed = error
            if "does not lead" not in str(error) and "cannot ask" not in str(error):
                raise
    raise failed
