"""A durable actor that tells on which node it runs."""

from __future__ import annotations

from actors import Actor, Ask, Durable, Exit


class Add(Ask[int]):
    amount: int
    seconds: float = 0.0


class Where(Ask[str]):
    pass


class Purse(Actor):
    """Fails the test if two instances of a key run at the same time."""

    coins: Durable[int] = 0

    def __init__(self, owner: str, running: list[str]) -> None:
        self.owner = owner
        self.running = running

    async def start(self) -> None:
        assert self.owner not in self.running, f"two actors hold {self.owner}"
        self.running.append(self.owner)

    async def stop(self, exit: Exit) -> None:
        self.running.remove(self.owner)

    async def receive(self, message: Add | Where) -> int | str:
        if isinstance(message, Where):
            return self.context.system.name
        await self.context.clock.sleep(message.seconds)
        self.coins += message.amount
        return self.coins
