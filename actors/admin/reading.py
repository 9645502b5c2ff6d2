"""The commands that change nothing: ``list``, ``show`` and ``export``."""

from collections import Counter
from typing import Any

from actors.admin.contents import Contents, State, iter_subscriptions
from actors.admin.database import StoredActor, open_reader
from actors.admin.description import describe, select_reminders
from actors.admin.errors import CommandFailed
from actors.admin.export_file import format_line
from actors.admin.terminal import count, escape, print_json, print_line
from actors.durable.store import Stored
from actors.durable.subscriptions import format_ticket_key
from actors.durable.wakeups import TOPIC_SUFFIX
from actors.jobs.job import JobState

MAX_NAME_WIDTH = 60
"""A longer name shifts only its own row."""


async def list_actors(store: Any, prefix: str) -> None:
    async with open_reader(store) as reader:
        found = await reader.find_actors(prefix, with_marks=False)
        actors = {name: keys for name, keys in found.items() if not name.startswith("//")}
        holders = await reader.find_holders(actors)
        name_width = min(MAX_NAME_WIDTH, max(len(escape(name)) for name in ("ACTOR", *actors)))
        holder_width = max(len(escape(holder)) for holder in ("HOLDER", *holders.values()))

        def print_row(name: str, size: object, holder: str, pending: str) -> None:
            print_line(f"{escape(name):{name_width}}  {size:>9}  {escape(holder):{holder_width}}  {pending}")

        print_row("ACTOR", "BYTES", "HOLDER", "PENDING")
        async for actor in reader.iter_actors(actors):
            print_row(actor.name, actor.measure(), holders.get(actor.name, "-"), _summarize(Contents(actor)) or "-")


def _summarize(contents: Contents) -> str:
    state, jobs = contents.state or State(Stored()), Counter(job.state for job in contents.jobs)
    failed = sum(message.has_failed for message in state.unsent)
    numbers = {
        "reminder": len(select_reminders(state)),
        "unsent message": len(state.unsent) - failed,
        "failed message": failed,
        "job": jobs[JobState.WAITING] + jobs[JobState.RUNNING],
        "failed job": jobs[JobState.FAILED],
    }
    words = ["unreadable"] * bool(contents.faults) + ["erased"] * state.is_erased
    return ", ".join(words + [count(number, noun) for noun, number in numbers.items() if number])


async def show_actor(store: Any, name: str) -> None:
    async with open_reader(store) as reader:
        actor = await reader.load_actor(name)
        holder = (await reader.find_holders([name])).get(name)
    print_json({"actor": name, "bytes": actor.measure(), "holder": holder, **describe(Contents(actor))}, indent=True)


async def export_actors(store: Any, prefix: str) -> None:
    async with open_reader(store) as reader:
        actors, tickets = await reader.find_actors(prefix), list[str]()
        if prefix and not actors:
            raise CommandFailed(f"no actor's name begins with {prefix}; the command list prints the names")
        async for actor in reader.iter_actors(actors):
            print_json(format_line(actor))
            tickets += list_tickets(actor)
        async for ticket in reader.iter_actors({key: [key] for key in tickets if key not in actors}):
            print_json(format_line(ticket))


def list_tickets(topic: StoredActor) -> list[str]:
    """The keys without which the subscribers of ``topic`` count as erased."""
    records = (record for _, record in iter_subscriptions(topic) if record.has_ticket)
    return [format_ticket_key(record.path, topic.name + TOPIC_SUFFIX) for record in records]
