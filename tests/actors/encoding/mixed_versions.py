"""A program that runs on this tree and on the last release: ``mixed_versions.py write|read|serve|call PATH``."""

import asyncio
import os
import sys
from datetime import datetime
from decimal import Decimal
from zoneinfo import ZoneInfo

from pydantic import BaseModel, RootModel, field_validator

from actors import Actor, Ask, BlockingPool, Durable, Job, Jobs, Refused, Secret, System, Tell, submit
from actors.blocking import run

NINE = datetime(2027, 1, 10, 9, tzinfo=ZoneInfo("Europe/Berlin"))
SECRET = Secret(b"a secret of the tests")


class Offer(BaseModel, extra="forbid"):
    price: Decimal
    until: datetime = NINE

    @field_validator("price")
    @classmethod
    def check_price(cls, price):
        assert "OFFERS_EXPIRED" not in os.environ, "the offer has expired"
        return price


class Offers(RootModel[list[Offer]]):
    pass


class Echo(Ask[tuple[Offers, datetime]]):
    offers: Offers
    when: datetime


class Expire(Tell):
    offer: Offer


class Recall(Ask[str]):
    pass


class SoldOut(Refused):
    pass


class Mirror(Actor):
    async def receive(self, message: Echo):
        if not message.offers.root:
            raise SoldOut("sold out", "nothing is left", {"count": 0})
        return message.offers, message.when


class Shop(Actor):
    offers: Durable[list[Offer]]
    opened: Durable[datetime | None] = None

    def apply(self, event: Offer) -> None:
        self.offers.append(event)

    async def receive(self, message: Echo | Expire | Recall):
        if isinstance(message, Recall):
            if self.context.reminders():
                return ""
            return f"{[str(offer.price) for offer in self.offers]} {self.opened == NINE}"
        if isinstance(message, Expire):
            self.offers.append(message.offer)
            return None
        self.offers, self.opened = list(message.offers.root), message.when
        await self.context.commit()
        self.context.record(Offer(price=2))
        self.context.remind("expire", 0.0, Expire(Offer(price=3)))
        self.context.stop()
        return message.offers, message.when


async def check_replies(send, offers):
    echoed, when = await send(Echo(offers, NINE))
    assert ([(offer.price, offer.until) for offer in echoed.root], when) == ([(1, NINE)], NINE)
    refusal = (await asyncio.gather(send(Echo(Offers([]), NINE)), return_exceptions=True))[0]
    assert (refusal.code, refusal.message, refusal.detail) == ("sold out", "nothing is left", {"count": 0})


async def write(path):
    async with System(store=path) as system:
        jobs, offers = await system.spawn(Jobs, Mirror, name="jobs"), Offers([Offer(price=1)])
        await submit(jobs, Echo(offers, NINE), id="delayed", delay_seconds=3600.0)
        await (await submit(jobs, Echo(offers, NINE), id="done")).result()
        await asyncio.gather((await submit(jobs, Echo(Offers([]), NINE), id="failed")).result(), return_exceptions=True)
        await Job(jobs, "delayed", Echo).cancel()
        await (await system.spawn(Shop, name="shop")).ask(Echo(offers, NINE))


async def read(path):
    async with System(store=path) as system:
        jobs, shop = await system.spawn(Jobs, Mirror, name="jobs"), await system.spawn(Shop, name="shop")
        assert await Job(jobs, "delayed", Echo).retry()
        for id in ("delayed", "done"):
            await check_replies(
                lambda message, id=id: Job(jobs, id if message.offers.root else "failed", Echo).result(),
                Offers.model_construct([None]),
            )
        while not (text := await shop.ask(Recall())):
            continue
        print(text)


async def serve(path):
    async with System("server") as system:
        await system.spawn(Mirror, name="mirror")
        await system.spawn(Jobs, Mirror, name="jobs")
        await system.spawn(BlockingPool, name="pool")
        await system.listen(f"unix://{path}", SECRET)
        print("ready", flush=True)
        await system.blocking(sys.stdin.read)


async def call(path):
    async with System("client") as system:
        await system.connect(f"unix://{path}", SECRET)

        async def run_job(message):
            return await (await submit(system.ref("jobs", "server"), message)).result()

        for send in (system.ref("mirror", "server").ask, system.ref("jobs", "server").ask, run_job):
            await check_replies(send, Offers([Offer(price=1)]))
        assert await system.ref("pool", "server").ask(run(sorted, (2, 1))) == [1, 2]
        assert await system.ref("pool", "server").ask(run(divmod, 7, 2)) == [3, 1]


if __name__ == "__main__":
    asyncio.run(globals()[sys.argv[1]](sys.argv[2]))
