"""How the members on etcd change the key of their Secrets: propose a key, collect all answers, switch, and rewrite.

Every change asks all members again, because a member may have lost the key.
"""

from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Never

from msgspec.structs import replace

from actors import Actor, ActorError, Clock, Ref, Refused
from orchestrator.cluster.incarnation.gate import ID_KEY
from orchestrator.cluster.members.documents import ASK_SECONDS, SharedDocument
from orchestrator.cluster.members.etcd_group import GROUP
from orchestrator.store.etcd_backend.encryption import RECORD_KEY, EncryptionRecord, read_existing_keys
from orchestrator.store.etcd_backend.leases import NO_SPACE_REMEDY
from orchestrator.store.log.encryption import SECRET_PREFIXES, KeysUnusable, load_keys
from orchestrator.store.protocol import Batch, Change, ChangeOutcome, Get, Range, StoreRequest

ENCRYPTION = SharedDocument(RECORD_KEY, EncryptionRecord)
POLL_SECONDS = 1.0
ANSWER_SECONDS = 20.0
PAGE_KEYS = 8
"""How many Secrets are rewritten at a time. Each may have a megabyte."""


class EncryptionGate(Actor):
    """Encrypts a new cluster of one daemon from its start, and answers whether this member holds a proposed key."""

    def __init__(self, store: Ref[StoreRequest], member: int, key_file: Path) -> None:
        self._store = store
        self._member = member
        self._key_file = key_file

    async def start(self) -> None:
        if not self._member and not any((await self._store.ask(Get([ID_KEY, RECORD_KEY]), ASK_SECONDS)).values):
            name = load_keys(self._key_file).names[0]
            await ENCRYPTION.update(self._store, lambda record: replace(record, key=record.key or name))
        self.context.task(self._answer_forever(), "answer")

    async def receive(self, message: Never) -> None:
        await super().receive(message)

    async def _answer_forever(self) -> None:
        while True:
            await self.context.clock.sleep(POLL_SECONDS)
            with suppress(ActorError):  # The command reports a missing answer.
                await ENCRYPTION.update(self._store, self._add_answer)

    def _add_answer(self, record: EncryptionRecord) -> EncryptionRecord:
        if not record.proposed_key or self._member in record.answers:
            return record
        try:
            has_key = record.proposed_key in read_existing_keys(self._key_file)
        except KeysUnusable, OSError, UnicodeError:
            has_key = False
        return replace(record, answers=record.answers | {self._member: has_key})


async def switch_key(store: Ref[StoreRequest], name: str, clock: Clock, *, allow_retired: bool = False) -> None:
    """Make all members write with the key ``name``, or in plaintext for "". Raises ``ActorError``."""
    used = (await ENCRYPTION.read(store)).list_used_keys()
    if name in used[:-1] and not allow_retired:
        remedy = f"make key {used[-1]} or a new key the first line of the key file, or add --allow-retired-key"
        raise Refused("unsafe", f"key {name} is retired, because key {used[-1]} has replaced it; {remedy}")
    if name:
        await _collect_answers(store, name, clock)
    earlier = tuple(key for key in used if key != name)
    await ENCRYPTION.update(store, lambda record: EncryptionRecord(name, earlier_keys=earlier))


async def _collect_answers(store: Ref[StoreRequest], name: str, clock: Clock) -> None:
    await ENCRYPTION.update(store, partial(replace, proposed_key=name, answers={}))
    deadline = clock.monotonic() + ANSWER_SECONDS
    while True:
        record, members = await ENCRYPTION.read(store), sorted((await GROUP.read(store)).members) or [0]
        if record.proposed_key != name:
            raise Refused("conflict", "another command is changing the key")
        if lacking := [member for member in members if record.answers.get(member) is False]:
            remedy = "add the first line of this machine's key file to the file there"
            raise Refused("unsafe", f"key {name} is missing at {_format_members(lacking)}; {remedy}")
        if not (silent := [member for member in members if member not in record.answers]):
            return
        if clock.monotonic() > deadline:
            remedy = "every member must run this release with the setting encryptionKeys, or be removed"
            raise Refused("unsafe", f"no answer from {_format_members(silent)}; {remedy}")
        await clock.sleep(POLL_SECONDS)


def _format_members(members: list[int]) -> str:
    return ", ".join(f"member {member}" if member else "the daemon" for member in members)


async def rewrite_secrets(store: Ref[StoreRequest]) -> None:
    """Write each Secret again, unless another writer does so first. Raises ``ActorError``."""
    for prefix in SECRET_PREFIXES:
        after = ""
        while values := (await store.ask(Range(prefix, after, PAGE_KEYS), ASK_SECONDS)).values:
            changes = [
                Change(value.key, value.parts, value.mod_revision, value.fields, value.lease) for value in values
            ]
            reply = await store.ask(Batch(changes), ASK_SECONDS)
            if any(result.outcome is ChangeOutcome.NO_SPACE for result in reply.results):
                raise Refused("full", f"etcd is full; {NO_SPACE_REMEDY}")
            after = values[-1].key
