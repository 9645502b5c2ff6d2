"""The Warning Event by which a controller tells ``podium why`` of an object that it must not overwrite."""

import msgspec

from orchestrator.client.kinds import Kind

REASON = "NotOwned"
ANNOTATION = "podium.dev/refused-apply"
"""The annotation of the Event, with a ``RefusedApply`` as JSON."""
RENEWAL_SECONDS = 600.0
"""While the refusal lasts, the first retry after this time repeats the Event."""


class RefusedApply(msgspec.Struct, frozen=True):
    """The object that is in the way, and the ``generation`` of the object whose plan has applied it."""

    kind: Kind
    namespace: str
    name: str
    generation: int
