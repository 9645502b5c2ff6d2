"""Makes actors with ``Durable`` fields load them before ``start`` and save them after ``stop``.

Other actors cost nothing: a class is examined once, when its first actor is created.
"""

from typing import TYPE_CHECKING, Any

from actors._core.slips import EVENT_SIGNATURES, SIGNATURES, warn_about_signatures
from actors.durable.fields import DurableFields, find_durable_fields
from actors.durable.lookalikes import refuse_lookalikes

if TYPE_CHECKING:
    from actors.exit import Exit


def prepare_actor_class(cls: Any, root: type) -> None:
    """Wrap the hooks of the actor class ``cls``, a subclass of ``root``, if it has durable fields."""
    if "_durable" not in vars(cls):
        fields = find_durable_fields(cls, root)
        warn_about_signatures(cls, SIGNATURES)
        if fields is not None and fields.events is not None:
            warn_about_signatures(cls, EVENT_SIGNATURES)
        refuse_lookalikes(cls, root, fields.types if fields else ())
        if fields is not None:
            _wrap_lifecycle_hooks(cls, fields)
        cls._durable = fields


def _wrap_lifecycle_hooks(cls: Any, fields: DurableFields) -> None:
    inner_start, inner_stop = cls.start, cls.stop

    async def start(self: Any) -> None:
        if hasattr(self.context, "_saver"):  # called by ``start`` of a subclass
            await inner_start(self)
            return
        from actors.durable.saver import StateSaver  # needed only here

        saver = self.context._saver = StateSaver(self.context._cell, self, fields)
        await saver.load()
        if not saver.is_erasing:
            await inner_start(self)
            saver.finish_start()

    async def stop(self: Any, exit: Exit) -> None:
        saver = getattr(self.context, "_saver", None)
        if saver is None or saver.ending:  # not loaded, or called by ``stop`` of a subclass
            await inner_stop(self, exit)
            return
        if saver.is_erasing:
            return
        saver.begin_stop(exit)
        try:
            await inner_stop(self, exit)
            saver.end(exit)
        finally:
            await saver.finish_erasure()

    cls.start, cls.stop = start, stop
