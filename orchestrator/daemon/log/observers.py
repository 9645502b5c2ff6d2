"""The actors that log changes of the cluster which no single component decides: those of nodes and of members."""

from collections.abc import Iterable
from contextlib import suppress

from actors import Actor, ActorError, Ref, Tell
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import NODES
from orchestrator.client.messages import Enqueue
from orchestrator.client.view import View
from orchestrator.health import format_cause
from orchestrator.occurrences import log_occurrence
from orchestrator.store.protocol import MemberList, MemberReply, StoreStatus

READY = "Ready"
MEMBER_CHECK_SECONDS = 1.0
NO_PROBLEMS: frozenset[str] = frozenset()


class NodeObserver(Actor):
    """Logs the readiness of each node at the start and when it changes, the pressure of nodes, and their removal."""

    def __init__(self, informers: Informers) -> None:
        self._informers = informers
        self._problems: dict[str, frozenset[str]] = {}
        """For each node, the types of the conditions that are not as they should be."""

    async def start(self) -> None:
        self._nodes = await self._informers.subscribe(NODES, self.context.ref, _select_changed_status)

    async def receive(self, message: Enqueue) -> None:
        for name in message.keys:
            if (node := self._nodes.get_key(name)) is not None:
                self._log_conditions(node)
            elif self._problems.pop(name, None) is not None:
                log_occurrence("node was deleted", is_change=True, node=name)

    def _log_conditions(self, node: View) -> None:
        conditions = {
            condition["type"]: condition
            for condition in node.status.get("conditions") or ()
            if condition.get("type") == READY or str(condition.get("type")).endswith("Pressure")
        }
        if READY not in conditions:
            return  # The kubelet has not reported yet.
        problems = frozenset(
            kind for kind, condition in conditions.items() if (condition.get("status") == "True") != (kind == READY)
        )
        previous, self._problems[node.name] = self._problems.get(node.name), problems or NO_PROBLEMS
        for kind in sorted(problems | {READY} if previous is None else problems ^ previous):
            condition, is_problem = conditions.get(kind, {}), kind in problems
            if kind == READY:
                event, fields = "node is not ready" if is_problem else "node is ready", {}
            else:
                event, fields = "node has pressure" if is_problem else "node pressure ended", {"condition": kind}
            if is_problem and condition.get("message"):
                fields["reason"] = format_cause(condition["message"])
            log_occurrence(event, warning=is_problem, is_change=True, node=node.name, **fields)


def _select_changed_status(old: View | None, new: View | None) -> Iterable[str]:
    if old is not None and new is not None and old.encoded.status == new.encoded.status:
        return ()
    return {node.name for node in (old, new) if node is not None}


class _CheckMembers(Tell, wire_name="orchestrator.daemon.observers._CheckMembers"):
    """A timer message."""


class MemberObserver(Actor):
    """Logs the members and the leader of the store as this member sees them, at the start and when they change."""

    def __init__(self, store: Ref[MemberList | StoreStatus]) -> None:
        self._store = store
        self._members: tuple[str, str] | None = None
        self._leadership: tuple[str, int] | None = None

    async def start(self) -> None:
        self.context.ref.tell_nowait(_CheckMembers())

    async def receive(self, message: _CheckMembers) -> None:
        with suppress(ActorError):  # The store restarts or is busy.
            self._log_members(await self._store.ask(MemberList()))
            status = await self._store.ask(StoreStatus())
            if not status.stalled:  # A member with a full disk does not learn who leads.
                self._log_leader(status.leader, status.raft_term)
        self.context.send_after(MEMBER_CHECK_SECONDS, _CheckMembers())

    def _log_members(self, members: list[MemberReply]) -> None:
        voters, learners = (
            ",".join(f"{entry.member}@{entry.address}".rstrip("@") for entry in members if entry.voter == is_voter)
            for is_voter in (True, False)
        )
        if (voters, learners) != self._members:
            event = "members are known" if self._members is None else "members changed"
            log_occurrence(event, is_change=True, voters=voters, learners=learners)
            self._members = voters, learners

    def _log_leader(self, leader: str, term: int) -> None:
        leadership = (leader, term if leader else 0)  # Elections without a majority may keep raising the term.
        if leadership != self._leadership:
            event = "store has a leader" if leader else "store has no leader"
            log_occurrence(event, warning=not leader, is_change=True, leader=leader, term=term)
            self._leadership = leadership
