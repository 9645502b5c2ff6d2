"""``podium store member update`` and ``recover``: repair a control plane without a majority at a stopped member."""

import argparse
import asyncio
import time

from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.cli.store import find_log_path, load_keyring
from orchestrator.client.nodes.incarnation import RECOVERY
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.incarnation.record import schedule_incarnation
from orchestrator.cluster.members.location import parse_peer_address
from orchestrator.cluster.members.state_file import MemberState, read_member_state, update_member_state
from orchestrator.daemon import datadir
from orchestrator.store.errors import LogError
from orchestrator.store.log.encryption import EncryptedLog
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.recovery import remove_other_members


def update_member_address(options: argparse.Namespace) -> None:
    """Record where this member dials another member at its next start."""
    state, address = _load_stopped_member(options), f"tcp://{options.address}"
    known_members = sorted(state.members | state.addresses)
    try:
        parse_peer_address(address)
    except ValueError as error:
        raise CommandError(f"podium store member update: expected HOST:PORT, found {options.address!r}", 2) from error
    if options.member not in known_members:
        raise CommandError(f"podium store member update: expected one of {known_members}, found {options.member}")
    update_member_state(options.data_dir, addresses=state.addresses | {options.member: address})
    print(f"member {options.member} is at {address} · next: {format_podium_command('up --detach', options.data_dir)}")


def recover_member(options: argparse.Namespace) -> None:
    """Make this member the only member of its group."""
    state = _load_stopped_member(options)
    if state.store:
        raise CommandError(
            "podium store member recover: members on etcd need no majority; "
            "start this member, and remove the lost members with `podium store member remove`"
        )
    if not options.yes:
        raise CommandError(
            "podium store member recover: this removes all other members for good, and loses the writes that only "
            "they have; make sure that they are stopped, then add --yes"
        )
    log = EncryptedLog(SqliteLog(find_log_path(options)), load_keyring(options))
    try:
        removed = asyncio.run(remove_other_members(log, state.member, [*state.members, *state.addresses]))
        schedule_incarnation(options.data_dir, RECOVERY, time.time())
    except (LogError, ValueError, OSError) as error:
        raise CommandError(f"podium store member recover: {error}") from error
    print(f"member {state.member} is the only member · removed: {', '.join(map(str, removed)) or 'none'}")
    print(f"next: {format_podium_command('up --detach', options.data_dir)}, then podium token create --control-plane")


def _load_stopped_member(options: argparse.Namespace) -> MemberState:
    """The state of the member in the data directory. Raises ``CommandError`` unless it is stopped and may start."""
    command, contents = f"podium store member {options.action}", datadir.inspect_data_dir(options.data_dir)
    try:
        state = read_member_state(contents.path)
    except StartError as error:
        raise CommandError(f"{command}: {error}") from error
    if state is None:
        raise CommandError(f"{command}: {contents.path} holds {contents.kind.value}; name a member with --data-dir")
    if state.removed:
        raise CommandError(f"{command}: member {state.member} was removed from its control plane")
    if datadir.read_process_id(contents.path) is not None:
        stop = format_podium_command("down --keep-containers", contents.path)
        raise CommandError(f"{command}: member {state.member} is still running; stop it with `{stop}`")
    return state
