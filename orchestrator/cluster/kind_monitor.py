"""Tells the informers of a process which built-in kinds have no objects, with one watch of the store for all kinds.

The monitor only saves work. If its watch ends or the monitor restarts, every dormant informer starts and follows its
kind itself.
"""

from actors import Actor, ActorError, Down, Ref
from orchestrator.client.informers import Informers
from orchestrator.client.served_kinds import list_built_in_kinds
from orchestrator.store.protocol import Changes, Watch, WatchFrame

KIND_MONITOR_PATH = "kinds"


class KindMonitor(Actor):
    def __init__(self, store: Ref[Watch], informers: Informers) -> None:
        self._store = store
        self._informers = informers

    async def start(self) -> None:
        self.context.task(self._informers.start_woken_informers(), "start informers")
        if self._informers.may_begin_dormancy:
            await self._watch_empty_kinds()
        else:
            self._informers.end_dormancy()

    async def _watch_empty_kinds(self) -> None:
        prefixes = tuple(kind.prefix for kind in list_built_in_kinds())
        self.context.watch(self._store)
        try:
            reply = await self._store.ask(Watch(self.context.ref, first_of=prefixes, credit=len(prefixes)))
        except ActorError:
            self._informers.end_dormancy()
        else:
            self._informers.begin_dormancy(reply.empty_prefixes)

    async def receive(self, message: WatchFrame | Down) -> None:
        if isinstance(message, Changes):
            for event in message.events:
                self._informers.record_first_object(event.value.key)
        else:
            self._informers.end_dormancy()
