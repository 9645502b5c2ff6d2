"""Messages between informers and their subscribers."""

from actors import Ask, Tell


class Enqueue(Tell, wire_name="orchestrator.client.messages.Enqueue"):
    """Objects of ``kind`` (a kind's label) changed, so ``keys`` need work.

    ``causes`` holds for each key the revisions of the changes, oldest first, at most ``MAX_CAUSES``. ``revision`` is
    that of the cache. Empty ``keys`` announce that the cache has become complete, or has been listed again.
    """

    kind: str
    keys: list[str]
    causes: list[list[int]]
    revision: int


class WaitForSync(Ask[int], wire_name="orchestrator.client.messages.Synced"):
    """Asks an informer for its cache's revision. The reply comes once the first list is complete."""


class Subscribed(Tell, wire_name="orchestrator.client.messages.Subscribed"):
    """The subscriber at ``path`` is new and must be notified of every existing object."""

    path: str


class RequestProgress(Tell, wire_name="orchestrator.client.messages.Hasten"):
    """Ask the server for its revision now, instead of waiting for the next periodic progress frame."""


InformerRequest = WaitForSync | Subscribed | RequestProgress
"""The messages that other actors send to an informer."""
