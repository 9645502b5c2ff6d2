"""A durable job queue: ``python -m examples.actors.newsletter``.

Each mail is a job. A provider that fails now and then is asked again later, never more often than it allows. The
program is stopped at once; its second run continues with the mails that are left.
"""

import asyncio
import random
import tempfile
from collections import Counter
from collections.abc import Callable
from pathlib import Path

from actors import Actor, Ask, Backoff, Job, JobRules, Jobs, PoolSize, Refused, System, child, submit

READERS = 60
RULES = JobRules(attempts=20, backoff=Backoff(0.01, 0.1), per_second=200.0)


class Mail(Ask[str]):
    """Send ``text``; the reply is the provider's receipt."""

    to: str
    text: str


class Mailer(Actor):
    def __init__(self, send: Callable[[str, str], str]) -> None:
        self.send = send

    async def receive(self, message: Mail) -> str:
        if "@" not in message.to:
            raise Refused("no address", message.to)
        try:
            return self.send(message.to, message.text)
        except ConnectionError as error:
            raise Refused("again", str(error)) from error


class Provider:
    """Stands in for the service that sends the mails."""

    def __init__(self, seed: int = 7) -> None:
        self.sent: Counter[str] = Counter()
        self.chance = random.Random(seed)

    def send(self, to: str, text: str) -> str:
        if self.chance.random() < 0.2:
            raise ConnectionError("the provider is busy")
        self.sent[to] += 1
        return f"receipt for {to}"


async def publish(system: System, provider: Provider) -> list[Job[str]]:
    """Hand over a mail for each reader. The IDs make this repeatable: nobody gets a second mail."""
    mails = await system.spawn(Jobs, child(Mailer, provider.send), PoolSize(0, 4), RULES, name="mails")
    letters = {f"hello {number}": Mail(f"reader-{number}@example.com", "hello") for number in range(READERS)}
    return await asyncio.gather(*(submit(mails, letter, id=id) for id, letter in letters.items()))


async def main() -> None:
    provider = Provider()
    with tempfile.TemporaryDirectory() as folder:
        async with System(store=Path(folder, "mails.db")) as system:
            await publish(system, provider)
        async with System(store=Path(folder, "mails.db")) as system:
            receipts = await asyncio.gather(*(job.result() for job in await publish(system, provider)))
    print(f"{len(receipts)} readers have their mail after two runs, {provider.sent.total() - READERS} a second one")


if __name__ == "__main__":
    asyncio.run(main())
