"""The membership of a control plane on etcd, which is a document in etcd instead of a part of the Raft log."""

from functools import partial
from typing import Any

import msgspec

from actors import Refused
from orchestrator.cluster.members.documents import SharedDocument
from orchestrator.store.etcd_backend.store import EtcdStore, EtcdStoreMessage
from orchestrator.store.protocol import (
    MemberAdd,
    MemberList,
    MemberPromote,
    MemberRemove,
    MemberReply,
    MembershipRequest,
    MoveLeader,
    RemovedMemberList,
)
from orchestrator.store.replication.group import MemberLost


class Group(msgspec.Struct, frozen=True):
    """``members`` has the address with which each member was added. It is empty while a daemon is alone."""

    members: dict[int, str] = {}
    removed: tuple[int, ...] = ()


GROUP = SharedDocument("members/group", Group)


def apply_group_change(group: Group, change: MemberAdd | MemberRemove) -> Group:
    """The group after ``change``. Raises ``Refused``. Pure."""
    member = change.member
    if isinstance(change, MemberAdd):
        if member in group.members or member in group.removed:
            raise Refused("unsafe", f"expected a number that no member has or had, found {member}")
        return Group(group.members | {member: change.address}, group.removed)
    if member not in group.members:
        raise Refused("unsafe", f"there is no member {member}, but {sorted(group.members)}")
    if len(group.members) == 1:
        raise Refused("unsafe", f"member {member} is the last member")
    remaining = {other: address for other, address in group.members.items() if other != member}
    return Group(remaining, (*group.removed, member))


class EtcdGroupStore(EtcdStore):
    """Answers the requests about members as the built-in store does. No member leads, and none has to catch up."""

    async def receive(self, message: EtcdStoreMessage | MembershipRequest | MemberLost) -> Any:
        if not isinstance(message, _GROUP_MESSAGES):
            return await super().receive(message)
        group = GROUP.decode(self._mirror.machine.live.get(GROUP.key))
        match message:
            case MemberList():
                return [MemberReply(*entry, voter=True, leader=False) for entry in sorted(group.members.items())]
            case RemovedMemberList():
                return list(group.removed)
            case MemberAdd() | MemberRemove():
                return self.context.later(self._change_group(message))
            case MemberPromote() | MoveLeader():
                raise Refused("unsafe", "members on etcd neither vote nor lead the store")
        return None

    async def _change_group(self, change: MemberAdd | MemberRemove) -> None:
        await GROUP.update(self.context.ref, partial(apply_group_change, change=change))


_GROUP_MESSAGES = MembershipRequest | MemberLost
