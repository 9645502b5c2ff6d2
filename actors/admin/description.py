"""The JSON that ``show`` and ``export`` print for an actor."""

from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

import msgspec

from actors.admin.contents import Contents, State
from actors.admin.json_form import DECODE_ERRORS, decode_value, to_json
from actors.durable.posts.records import Letter, Unsent
from actors.durable.posts.returned import RETURNED, StoredReturn
from actors.durable.reminders import POST_PREFIX, ReminderRecord
from actors.durable.snapshot import Event
from actors.durable.store import Stored
from actors.encoding.supplement import split_any, unwrap
from actors.jobs.job import JobRecord


def describe(contents: Contents) -> dict[str, Any]:
    """Each actor has the same keys, so that a query needs no special cases."""
    state = contents.state or State(Stored())
    fields = {name: to_json(decode_value(unwrap(body)[0])) for name, body in state.snapshot.fields.items()}
    return {
        "unreadable": "; ".join(contents.faults) or None,
        "erased": state.is_erased,
        "migration": state.snapshot.number,
        "fields": None if contents.state is None else fields,
        "events": list(map(describe_event, state.events)),
        "reminders": {name: _describe_reminder(record) for name, record in select_reminders(state).items()},
        "unsent": [describe_unsent(contents.name, message) for message in state.unsent if not message.has_failed],
        "failed": [describe_unsent(contents.name, message) for message in state.unsent if message.has_failed],
        "jobs": list(map(_describe_job, contents.jobs)),
        "subscribers": [{"path": record.path, "system": record.node or None} for record in contents.subscriptions],
        "replies": len(state.replies.records),
    }


def select_reminders(state: State) -> dict[str, ReminderRecord]:
    return {name: record for name, record in state.reminders.items() if not name.startswith(POST_PREFIX)}


def describe_unsent(sender: str, message: Unsent) -> dict[str, Any]:
    return {
        "id": message.id,
        "to": message.path or sender,
        "system": message.node or None,
        **_describe_letter(message.letter),
        "due": None if message.has_failed else _format_time(message.due),
        "attempts": message.attempts,
        "error": message.error or None,
    }


def _describe_letter(letter: Letter) -> dict[str, Any]:
    if letter.type == RETURNED:
        with suppress(*DECODE_ERRORS):
            stored = msgspec.msgpack.decode(letter.body, type=StoredReturn)
            refusal = _describe_body(stored.refusal)
            returned = {"receiver": stored.path, **_describe_letter(stored.letter), "refusal": refusal}
            return {"type": RETURNED, "message": returned}
    return {"type": letter.type, "message": _describe_body(letter.body)}


def describe_event(event: Event) -> dict[str, Any]:
    return {"type": event.name, "data": _describe_body(event.body)}


def _describe_reminder(record: ReminderRecord) -> dict[str, Any]:
    return {
        "type": record.type,
        "message": _describe_body(record.body),
        "due": _format_time(record.next_time),
        "every": to_json(record.every),
        "failures": record.failures,
    }


def _describe_job(job: JobRecord) -> dict[str, Any]:
    return {
        "id": job.id,
        "type": job.type,
        "message": _describe_body(job.body),
        "state": job.state.value,
        "priority": to_json(job.priority),
        "attempts": job.attempts,
        "due": _format_time(job.due),
        "ended": _format_time(job.ended),
        "result": _describe_body(job.result) if job.result else None,
        "error": job.refusal and {"code": job.refusal[0], "message": job.refusal[1]},
    }


def _describe_body(body: bytes) -> Any:
    return to_json(decode_value(split_any(body)[0]))


def _format_time(seconds: float) -> str | None:
    """In the form that ``fromdate`` of jq reads."""
    try:
        return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%SZ") if seconds else None
    except ValueError, OverflowError, OSError:
        return "9999-12-31T23:59:59Z" if seconds > 0 else None
