"""Creates the classes of the built-in routers, which must serve even while admission refuses their writes."""

from actors import Clock
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.status_error import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import Kind
from orchestrator.health import BackgroundWork

RETRY_SECONDS = 10.0
CLASSES = BackgroundWork(
    "built-in-classes", "a built-in class is missing", "remove the cause, or create the class yourself"
)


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
