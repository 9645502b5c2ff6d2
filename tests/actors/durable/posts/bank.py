"""Accounts that move money with ``context.post``. Each class stores its fields in another way."""

import asyncio

import msgspec

from actors import Actor, Ask, Durable, LargeDict, Refused, Returned, Tell
from actors.ref import key_of_name


class Credit(Tell, wire_name="bank.Credit"):
    amount: int
    source: str = ""
    serial: int = 0
    """Counts the undelayed transfers of ``source``; 0 for a delayed one."""


class Transfer(Ask[None], wire_name="bank.Transfer"):
    to: str
    amount: int
    delay_seconds: float = 0.0


class Audit(Ask[tuple[int, int]], wire_name="bank.Audit"):
    """The balance, and how many credits have come out of order or twice."""


REFUSED_AMOUNT, SLOW_AMOUNT = 13, 7


class Account(Actor):
    balance: Durable[int] = 0
    serial: Durable[int] = 0
    disorder: Durable[int] = 0
    serials: Durable[dict[str, int]]

    def __init__(self, owner: str) -> None:
        self.owner = owner

    def add(self, amount):
        self.balance += amount

    async def receive(self, message: Credit | Transfer | Audit | Returned):
        match message:
            case Credit(amount) if amount == REFUSED_AMOUNT:
                raise Refused("unlucky")
            case Credit(amount) if amount == SLOW_AMOUNT:
                return self.context.later(self.credit_slowly(message))
            case Credit():
                self.credit(message)
            case Transfer(to, amount, delay_seconds):
                self.add(-amount)
                self.serial += 1
                credit = Credit(amount, self.context.path, 0 if delay_seconds else self.serial)
                self.context.post(self.find_account(to), credit, delay_seconds=delay_seconds)
            case Returned(Credit(amount)):
                self.add(amount)
            case Audit():
                return self.balance, self.disorder
        return None

    def find_account(self, name):
        kind, _, key = name.partition("/")
        return self.context.system.ref(kind).of(key_of_name(key))

    def credit(self, message):
        self.add(message.amount)
        if message.serial:
            self.disorder += message.serial <= self.serials.get(message.source, 0)
            self.serials[message.source] = message.serial

    async def credit_slowly(self, message):
        await asyncio.sleep(0.05)
        self.credit(message)


class Added(msgspec.Struct):
    amount: int


class EventAccount(Account):
    def apply(self, event: Added) -> None:
        self.balance += event.amount

    def add(self, amount):
        self.context.record(Added(amount))


class LargeAccount(Account):
    serials: Durable[LargeDict[str, int]]


ACCOUNTS = {"plain": Account, "events": EventAccount, "large": LargeAccount}
