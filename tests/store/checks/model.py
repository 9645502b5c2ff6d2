"""A second, simpler state machine. It computes the state and the replies that must follow from the committed
commands."""

from orchestrator.store.commands import (
    Command,
    GrantLeaseCommand,
    RevokeLeaseCommand,
    TxnCommand,
    WriteCommand,
    decode_command,
)
from orchestrator.store.mvcc.machine import ApplyResult, StateMachine
from orchestrator.store.protocol import BatchReply, Change, TxnReply
from orchestrator.store.raft.config import decode_config
from orchestrator.store.raft.entry import LogEntry
from tests.store.checks import Violation

Event = tuple[int, str, bool]
"""Revision, key, and whether it was deleted."""
Outcomes = tuple[int, list[tuple[str, int]]]
"""The revision of the reply, and the outcome and revision of each change."""


class StoreModel:
    """A simple model of the state machine. ``events`` has every change, in order; ``replies`` has the replies by
    request id."""

    def __init__(self) -> None:
        self.revision = 0
        self.live: dict[str, tuple[bytes, int, int]] = {}
        """Value, mod revision, lease."""
        self.events: list[Event] = []
        self.replies: dict[str, Outcomes] = {}
        self.repeated = 0
        """The number of proposals that were in the log more than once."""
        self.values: dict[int, dict[str, bytes | None]] = {0: {}}
        """The changed keys with their new values, by revision."""
        self._leases: set[int] = set()
        self._granted = 0

    def apply(self, command: Command) -> Outcomes | None:
        match command:
            case WriteCommand() | TxnCommand():
                if command.request_id not in self.replies:
                    changes = command.changes if isinstance(command, WriteCommand) else command.success
                    reply = (
                        self._apply_batch(changes)
                        if isinstance(command, WriteCommand)
                        else self._apply_transaction(changes)
                    )
                    if not command.request_id:
                        return reply
                    self.replies[command.request_id] = reply
                else:
                    self.repeated += 1
                return self.replies[command.request_id]
            case GrantLeaseCommand():
                self._granted += 1
                self._leases.add(self._granted)
            case RevokeLeaseCommand():
                self._revoke_lease(command.lease)
            case _:
                pass
        return None

    def _apply_batch(self, changes: list[Change]) -> Outcomes:
        results = []
        for change in changes:
            failure = self._check_change(change)
            if failure is None:
                self.revision += 1
                self._apply_change(change)
            results.append(failure or ("DONE", self.revision))
        return self.revision, results

    def _apply_transaction(self, changes: list[Change]) -> Outcomes:
        failures = [self._check_change(change) for change in changes]
        if any(failures):
            return self.revision, [failure or ("DONE", 0) for failure in failures]
        self.revision += 1
        for change in changes:
            self._apply_change(change)
        return self.revision, [("DONE", self.revision) for _ in changes]

    def _check_change(self, change: Change) -> tuple[str, int] | None:
        current = self.live.get(change.key)
        revision = current[1] if current else 0
        if change.expect is not None and change.expect != revision:
            return "CONFLICT", revision
        if change.parts is None and current is None:
            return "MISSING", 0
        if change.parts is not None and change.lease and change.lease not in self._leases:
            return "NO_LEASE", revision
        return None

    def _apply_change(self, change: Change) -> None:
        value = change.parts[0] if change.parts else None
        if value is None:
            del self.live[change.key]
        else:
            self.live[change.key] = (value, self.revision, change.lease)
        self.events.append((self.revision, change.key, value is None))
        self.values.setdefault(self.revision, {})[change.key] = value

    def _revoke_lease(self, lease: int) -> None:
        if lease not in self._leases:
            return
        self._leases.discard(lease)
        keys = sorted(key for key, (_, _, key_lease) in self.live.items() if key_lease == lease)
        if keys:
            self.revision += 1
            for key in keys:
                self._apply_change(Change(key, None))


def replay(committed: dict[int, LogEntry], first_results: dict[int, ApplyResult | None]) -> StoreModel:
    """The model after all committed entries. Raises ``Violation`` if the real state machine gave another result for one
    of them."""
    model = StoreModel()
    for index in range(1, max(committed, default=0) + 1):
        entry = committed.get(index)
        if entry is None:
            raise Violation(f"entry {index} was never applied, a later one was")
        if not entry.payload or decode_config(entry.payload) is not None:
            continue
        expected = model.apply(decode_command(entry.payload))
        applied = first_results[index]
        if expected is None or applied is None:
            continue
        reply = applied.reply
        assert isinstance(reply, BatchReply | TxnReply), f"entry {index} is answered with {reply}"
        actual = (reply.revision, [(result.outcome.name, result.revision) for result in reply.results])
        if actual != expected:
            raise Violation(f"entry {index}: the machine says {actual}, the model {expected}")
    return model


def check_final_state(model: StoreModel, member: int, machine: StateMachine) -> None:
    """Check that a member that has applied all entries has the same state as the model. Raises ``Violation``
    otherwise."""
    actual = {key: (value.parts[0], value.mod_revision, value.lease) for key, value in machine.live.items()}
    if machine.revision != model.revision or actual != model.live:
        raise Violation(
            f"member {member} ends at revision {machine.revision} with {actual}, the model at {model.revision} with"
            f" {model.live}"
        )
