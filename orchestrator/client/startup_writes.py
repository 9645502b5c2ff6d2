"""Lets components start while admission refuses their writes, as a webhook does whose own pod has not started yet."""

from __future__ import annotations

import re

from actors import Clock
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.status_error import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import Kind
from orchestrator.health import BackgroundWork

RETRY_SECONDS = 10.0
ADMISSION_REFUSAL = re.compile("failed calling webhook|denied (the )?request")
"""Only the message tells such a refusal from other errors, because webhooks and policies choose their own codes."""
CLASSES = BackgroundWork(
    "built-in-classes", "a built-in class is missing", "remove the cause, or create the class yourself"
)


def is_admission_refusal(error: BaseException | None) -> bool:
    """Whether an admission webhook or policy has refused a request, or a webhook was unreachable."""
    return isinstance(error, StatusError) and ADMISSION_REFUSAL.search(error.message) is not None


async def ensure_class(client: Client, kind: Kind, obj: Object, clock: Clock) -> None:
    """Create a built-in class unless it exists. Retries until the class exists, so call it in a task."""
    while True:
        try:
            if not (await client.list(kind, fields=f"metadata.name={obj['metadata']['name']}")).items:
                await client.create(kind, obj)
        except (StatusError, TransportError) as error:
            CLASSES.report_failure(error, subject=kind.kind)
            await clock.sleep(RETRY_SECONDS)
        else:
            CLASSES.report_success(subject=kind.kind)
            return
