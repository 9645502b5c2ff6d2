"""Recovers from the permanent loss of a majority: the log of one surviving member becomes a group of one."""

from collections.abc import Collection

from orchestrator.store.log.interface import StoreLog
from orchestrator.store.raft.config import Membership, encode_config
from orchestrator.store.raft.entry import HardState, LogEntry
from orchestrator.store.raft.settings import RaftSettings
from orchestrator.store.replication.replica import Replica


async def remove_other_members(log: StoreLog, survivor: int, known_members: Collection[int]) -> list[int]:
    """Commits all entries of a stopped member's log, and removes every other member. Returns their numbers.

    ``known_members`` are needed because the log does not name the founders. Raises ``LogError``, or ``ValueError`` if
    the log is empty.
    """
    replica = Replica(log, RaftSettings(survivor, (), jitter=lambda ticks: 0))
    try:
        await replica.open()
        raft = replica.raft
        if not raft.log.last_index:
            raise ValueError(f"member {survivor} has never received the state of the cluster")
        members = {*raft.config.members, *known_members}
        config = Membership(tuple(members), (), raft.config.addresses).reduce_to(survivor)
        index, term = raft.log.last_index + 1, raft.term + 1
        await log.append(HardState(term, 0, index), [LogEntry(index, term, encode_config(config))])
        return sorted(member for member in members - {survivor} if not raft.config.was_removed(member))
    finally:
        await replica.close()
