"""The bank of the guide. As a program, it makes one transfer, and is killed at a step: ``guide_bank PATH STEP``."""

import asyncio
import itertools
import os
import re
import signal
import sys
import types
from pathlib import Path

from actors import ActorError, Keyed, System
from actors.durable.sqlite import SqliteStore

GUIDE = Path(__file__).parents[3] / "docs/guides/durable-state.md"


def load_bank():
    """The definitions of the page's first block, and of the block with the transfer."""
    module = sys.modules["bank_of_the_guide"] = types.ModuleType("bank_of_the_guide")
    blocks = re.findall(r"```python\n(.*?)```", GUIDE.read_text(), re.DOTALL)
    for block in (blocks[0], next(block for block in blocks if "class Transfer(" in block)):
        exec(re.split(r"(?m)^(?:for run|async with) ", block)[0], vars(module))
    return module


bank = load_bank()


async def ask_until_answered(system, owner, message, ask_id=None):
    while True:
        try:
            return await system.ref("accounts").of(owner).ask(message, 60.0, id=ask_id)
        except ActorError:
            await asyncio.sleep(0.1)


async def transfer(system):
    await ask_until_answered(system, "ann", bank.Credit(100), "salary")
    assert await ask_until_answered(system, "ann", bank.Transfer("bob", 30), "rent") == 70


class DyingStore(SqliteStore):
    """The moments before and after each commit are the steps."""

    def __init__(self, path, fatal_step):
        super().__init__(path)
        self.steps, self.fatal_step = itertools.count(1), fatal_step

    def take_step(self):
        if next(self.steps) == self.fatal_step:
            os.kill(os.getpid(), signal.SIGKILL)

    async def commit(self, changes):
        self.take_step()
        await super().commit(changes)
        self.take_step()


async def main(path, step):
    async with System(store=DyingStore(path, int(step))) as system:
        await system.spawn(Keyed(bank.Account), name="accounts")
        await transfer(system)
        while system.cells["accounts/ann"].actor.context._require_saver().reminders.records:  # noqa: ASYNC110
            await asyncio.sleep(0.01)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
