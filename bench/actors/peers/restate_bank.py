"""The bank of ``bench.actors.transfers`` as a virtual object of Restate."""

import restate

account = restate.VirtualObject("Account")


async def add(context: restate.ObjectContext, amount: int) -> int:
    balance: int = (await context.get("balance") or 0) + amount
    context.set("balance", balance)
    return balance


@account.handler()
async def credit(context: restate.ObjectContext, amount: int) -> int:
    return await add(context, amount)


@account.handler()
async def transfer(context: restate.ObjectContext, to: str) -> int:
    balance = await add(context, -1)
    context.object_send(credit, to, 1)
    return balance


@account.handler(kind="shared")
async def get(context: restate.ObjectSharedContext) -> int:
    return await context.get("balance") or 0


app = restate.app([account])
