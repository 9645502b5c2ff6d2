"""An account that also streams. This module must also run with the last release."""

from actors import Streamed
from tests.actors.restarts.accounts import Account


class Talk(Streamed[str], wire_name="restarts.Talk"):
    """Asks for the name of the key's system, once a second."""

    seconds: int


class Talker(Account):
    async def receive(self, message):
        return self.talk(message.seconds) if isinstance(message, Talk) else await super().receive(message)

    async def talk(self, seconds):
        for _ in range(seconds):
            await self.context.clock.sleep(1.0)
            yield self.context.system.name


async def listen(talker, seconds, **options):
    async with talker.stream(Talk(seconds), **options) as names:
        return [name async for name in names]
