"""The base class of actors."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from actors.errors import UNHANDLED, Escalated, Refused
from actors.exit import INTENSITY, Exit

if TYPE_CHECKING:
    from actors.context import Context
    from actors.ref import Ref


class Actor:
    """Handles one message at a time. An exception other than ``Refused`` ends the instance.

    ``context`` is available from ``start`` on, but not in the constructor.
    """

    context: Context
    keep_replies_seconds: float = 86_400.0
    """How long an actor with ``Durable`` fields keeps the reply to an ask with an ID, on the wall clock."""
    _relays_frames = False
    """Whether the actor stands in for one on another node, and forwards all messages there."""
    _takes_parcels = False
    """Whether the actor stores posted messages itself, and gets them in their ``Parcel``."""

    async def start(self) -> None:
        """Called once, before the first message is handled. It runs in the same task as ``stop``."""

    async def receive(self, message: Any) -> Any:
        """Handle one message. The return value is the reply to an ``Ask``.

        A message whose type is not in the annotation of ``message`` becomes a dead letter and its asker gets
        ``Refused``. To reject any other message in the same way, use ``return await super().receive(message)``.
        """
        hint = "" if self._overrides_hook("receive") else ", because it defines no method named receive"
        raise Refused(UNHANDLED, f"{type(self).__qualname__} has no case for {type(message).__qualname__}{hint}")

    async def stop(self, exit: Exit) -> None:
        """Called once when the instance ends for any reason, after its tasks and children have ended."""

    async def on_child_exit(self, child: Ref[Any], exit: Exit) -> None:
        """Called when a child ended for good without a stop order.

        By default this actor crashes if the child exceeded its restart limit.
        """
        if exit.reason == INTENSITY:
            raise Escalated(child.path, exit.error)

    def _has_work(self) -> bool:
        """Whether a drain has to wait for work that the actor keeps outside its mailbox."""
        return False

    def _keeps_key_active(self) -> bool:
        """Whether the idle stop of a key would lose something that the actor keeps outside its mailbox."""
        return False

    def _overrides_hook(self, hook: str) -> bool:
        """Whether the subclass overrides the method named ``hook``; if not, the library does not call it."""
        return getattr(type(self), hook) is not getattr(Actor, hook)
