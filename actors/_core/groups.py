"""Process groups: named sets of actors. A member is an instance: it leaves when it ends, and its successor must rejoin.

Membership changes immediately, so ``members`` never includes an instance that has ended. A monitor gets signals with
the net change since the previous one. At most one signal per group is pending, however fast the membership changes, and
applying the changes to the result of ``monitor`` gives the current members.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from actors._core.cell import Cell, State
from actors.exit import MISSING
from actors.message import Tell
from actors.ref import Down, Ref

if TYPE_CHECKING:
    from actors._core.runtime import Runtime


class GroupChanged(Tell, wire_name="actors.groups.GroupChanged"):
    """The members of ``group`` have changed. A member that left and rejoined is in both lists."""

    group: str
    left: tuple[Ref[Any], ...]
    joined: tuple[Ref[Any], ...]


class Groups:
    """The groups of one system. A group exists while it has members or monitors."""

    def __init__(self, system: Runtime) -> None:
        self._system = system
        self._members: dict[str, dict[Ref[Any], None]] = {}  # by group, in the order of joining
        self._groups_by_member: dict[Ref[Any], dict[str, None]] = {}  # the groups of each instance
        self._monitors: dict[str, dict[Ref[Any], _GroupMonitor]] = {}
        self._watcher = _InstanceWatcher(self)

    def join(self, group: str, ref: Ref[Any]) -> None:
        """Add the instance at ``ref`` to ``group``. Raises ``Down`` if no instance is running.

        Joining twice counts once. An instance on another node remains a member until it ends or the connection is lost.
        """
        if ref.node == self._system.name:
            cell = self._system.cells.get(ref.path)
            if cell is None or cell.state not in (State.STARTING, State.RUNNING):
                raise Down(ref, MISSING)
            ref = cell.ref
        members = self._members.setdefault(group, {})
        if ref in members:
            return
        members[ref] = None
        self._groups_by_member.setdefault(ref, {})[group] = None
        for monitor in self._monitors.get(group, {}).values():
            monitor.record_join(ref)
        ref._add_watcher(self._watcher)
        if ref not in members:
            raise Down(ref, MISSING, "it was gone at once")

    def leave(self, group: str, ref: Ref[Any]) -> None:
        """End a membership; no effect for a non-member."""
        groups = self._groups_by_member.get(ref, {})
        if group in groups:
            del groups[group]
            if not groups:
                del self._groups_by_member[ref]
            self._remove_member(group, ref)

    def members(self, group: str) -> tuple[Ref[Any], ...]:
        """The current members, in the order of joining."""
        return tuple(self._members.get(group, ()))

    def names(self) -> tuple[str, ...]:
        """The groups that have members."""
        return tuple(self._members)

    def of(self, ref: Ref[Any]) -> tuple[str, ...]:
        """The groups of one instance, in the order in which it joined them."""
        return tuple(self._groups_by_member.get(ref, ()))

    def _add_monitor(self, group: str, cell: Cell) -> tuple[Ref[Any], ...]:
        """Signal later changes to ``cell`` until its instance ends. Returns the current members."""
        self._monitors.setdefault(group, {})[cell.ref] = _GroupMonitor(group, cell)
        cell.watch(self._watcher)
        return self.members(group)

    def _remove_monitor(self, group: str, ref: Ref[Any]) -> None:
        """Stop signalling changes to the actor at ``ref``."""
        monitors = self._monitors.get(group, {})
        monitor = monitors.pop(ref, None)
        if monitor is not None:
            monitor.closed = True
            if not monitors:
                del self._monitors[group]

    def _leave_all(self, ref: Ref[Any]) -> None:
        """Remove an instance that has ended, or is being stopped, from all groups."""
        for group in self._groups_by_member.pop(ref, ()):
            self._remove_member(group, ref)

    def _handle_down(self, down: Down) -> None:
        """Remove the memberships and monitors of an instance that has ended."""
        ref = down.ref
        self._leave_all(ref)
        for group in [group for group, monitors in self._monitors.items() if ref in monitors]:
            self._remove_monitor(group, ref)

    def _remove_member(self, group: str, ref: Ref[Any]) -> None:
        members = self._members[group]
        del members[ref]
        if not members:
            del self._members[group]
        for monitor in self._monitors.get(group, {}).values():
            monitor.record_leave(ref)


class _GroupMonitor:
    """The net change of one group that one monitor has not received yet."""

    __slots__ = ("_cell", "_group", "_joined", "_left", "_signalled", "closed")

    def __init__(self, group: str, cell: Cell) -> None:
        self._group = group
        self._cell = cell
        self._joined: dict[Ref[Any], None] = {}
        self._left: dict[Ref[Any], None] = {}
        self._signalled = False
        self.closed = False

    def record_join(self, ref: Ref[Any]) -> None:
        self._joined[ref] = None
        self._schedule_notification()

    def record_leave(self, ref: Ref[Any]) -> None:
        if ref in self._joined:
            del self._joined[ref]  # The member joined and left since the monitor's last signal.
        else:
            self._left[ref] = None
            self._schedule_notification()

    def _schedule_notification(self) -> None:
        if not self._signalled:
            self._signalled = True
            self._cell.signal(self._deliver_changes)

    def _deliver_changes(self, cell: Cell) -> Any:
        self._signalled = False
        left, joined = _pop_all(self._left), _pop_all(self._joined)
        if self.closed or not (left or joined):
            return None
        return cell.receive(GroupChanged(self._group, left, joined))


def _pop_all(refs: dict[Ref[Any], None]) -> tuple[Ref[Any], ...]:
    popped = tuple(refs)
    refs.clear()
    return popped


class _InstanceWatcher:
    """Watches the members and monitors of ``groups``."""

    def __init__(self, groups: Groups) -> None:
        self._groups = groups

    def hear(self, down: Down) -> None:
        self._groups._handle_down(down)
