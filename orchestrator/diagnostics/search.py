"""The reads of a diagnosis, and the two ways to perform them."""

from collections.abc import Awaitable, Callable, Generator, Sequence
from enum import Enum, StrEnum
from typing import Any, Final, cast

import msgspec

from orchestrator.apimachinery.encoded import EncodedObject, Object, encode
from orchestrator.client.kinds import Kind
from orchestrator.client.view import PartDecoder, View
from orchestrator.diagnostics.indexes import SharedList

MAX_EVALUATED = 10_000
"""The most objects of one kind on which a plan or the scheduler is evaluated, which takes about a second of CPU."""
LOG_LINES, LOG_BYTES = 30, 16_384
"""How much of a log's tail is searched for the cause of a crash."""


class Forbidden(Enum):
    """The response to a read that the user may not make. ``permissions`` reports such reads."""

    FORBIDDEN = "forbidden"


FORBIDDEN: Final = Forbidden.FORBIDDEN


class Query[Response](msgspec.Struct, frozen=True):
    """A read, whose ``Response`` is available through ``ask``."""


class ReadObject(Query[Object | Forbidden | None], frozen=True):
    """One object; None if it does not exist."""

    kind: Kind
    namespace: str
    name: str


class ReadObjects(Query[list[Object] | Forbidden], frozen=True):
    """The matching objects that one request returns."""

    kind: Kind
    namespace: str = ""
    labels: str = ""
    fields: str = ""
    optional: bool = False
    """Whether a forbidden list counts as empty, because the diagnosis concludes nothing from an empty list."""
    incidental: bool = False
    """Whether an optional list is made for every object alike, so that its refusal alone is no cause."""


class ReadAll(Query[list[EncodedObject] | Forbidden | None], frozen=True):
    """A complete list; None if it cannot be read or has over ``limit`` objects."""

    kind: Kind
    namespace: str = ""
    labels: str = ""
    fields: str = ""
    limit: int = MAX_EVALUATED


class ReadTime(Query[float], frozen=True):
    """The current time in Unix seconds."""


class DryRun(Query[Object | None], frozen=True):
    """A create that stores nothing. The response is the ``Status`` of the refusal, or None if it is accepted."""

    kind: Kind
    namespace: str
    manifest: Object


class CheckMissing(Query[bool | Forbidden], frozen=True):
    """Whether an object is known not to exist."""

    kind: Kind
    namespace: str
    name: str


class ReadVersions(Query[list[Object]], frozen=True):
    """A request for the last versions of an object, oldest first, from ``/podium/v1/history``.

    The object need not exist any more. The response is an empty list if nothing is recorded.
    """

    kind: Kind
    namespace: str
    name: str
    limit: int = 5
    before: int = 0
    """Only versions before this revision; 0: all."""
    status: bool = True
    """Whether versions in which only the status changed are included."""


class Subject(msgspec.Struct, frozen=True):
    """Identifies an object by kind, namespace and name."""

    kind: Kind
    namespace: str
    name: str

    @property
    def title(self) -> str:
        """Such as ``deployment/web``."""
        return f"{self.kind.kind.lower()}/{self.name}"

    @property
    def full_title(self) -> str:
        """The title, with the namespace unless that is the default one."""
        return self.title if self.namespace in ("", "default") else f"{self.title} in {self.namespace}"


class ReadChange(Query[Subject | None], frozen=True):
    """The ``Subject`` that was written at a revision; None if that is not recorded, or may not be read."""

    revision: int


class ReadLog(Query[str], frozen=True):
    """The end of a container's log as text; "" where it cannot be read."""

    namespace: str
    pod: str
    container: str
    previous: bool
    """Whether to read the log of the container's previous run instead of the current one."""


class Connect(Query[str | Forbidden | None], frozen=True):
    """Opens a connection to a port of a pod, as a port-forward does, and closes it without sending anything.

    The response is "" after a success, the error after a failure, ``FORBIDDEN``, or None if nothing was tried.
    """

    namespace: str
    pod: str
    port: int


ObjectRead = ReadObject | ReadObjects | ReadAll | CheckMissing
ReadQuery = ObjectRead | ReadTime | DryRun | ReadVersions | ReadChange | ReadLog | Connect
type Search[Result] = Generator[ReadQuery, object, Result]
"""A plain ``yield`` gives an ``object``. Only ``ask`` gives a usable response, whose type includes ``Forbidden``."""


class State(StrEnum):
    """Whether the user has to act."""

    FAILING = "failing"
    IN_PROGRESS = "inProgress"
    """The state usually ends by itself, as the start of a pod does."""
    INTENDED = "intended"
    """A setting asks for the state, as ``spec.suspend`` does."""
    NOTE = "note"
    """The object works, and lacks something that many applications do not need."""
    UNCHECKED = "unchecked"
    """The user may not read what a diagnosis needs."""


class RootCause(msgspec.Struct, frozen=True):
    """A diagnosis. ``sentence`` names the object, field and value at fault. ``next`` says what to do, or is ""."""

    sentence: str
    next: str = ""
    path: tuple[str, ...] = ()
    """The objects that led here, the one that was asked about first."""
    is_known: bool = True
    """False if the sentence describes only the symptom, because the cause is not known."""
    state: State = State.FAILING
    culprit: str = ""
    """The title of the object at fault if that is not the end of ``path``, such as a Secret that is missing."""
    unchecked: str = ""
    """The kinds that the user may not read, which might have given another cause or a more exact one."""

    def explain(self, title: str, prefix: str = "") -> RootCause:
        """This cause as the explanation of the object ``title``, whose symptom is ``prefix``."""
        return msgspec.structs.replace(self, sentence=prefix + self.sentence, path=(title, *self.path))

    def with_state(self, state: State) -> RootCause:
        return msgspec.structs.replace(self, state=state)

    @property
    def line(self) -> str:
        """The cause and the next step in one line."""
        return f"{self.sentence}. Next: {self.next}" if self.next else self.sentence


def ask[Response](query: Query[Response]) -> Search[Response]:
    return cast("Response", (yield cast("ReadQuery", query)))


def get_object(kind: Kind, name: str, namespace: str = "") -> Search[Object | None]:
    """The object; None if it does not exist or may not be read."""
    obj = (yield from ask(ReadObject(kind, namespace, name))) if name else None
    return None if obj is FORBIDDEN else obj


def is_missing(kind: Kind, name: str, namespace: str = "") -> Search[bool]:
    """Whether the object is known not to exist. False also if the user may not read it."""
    return (yield from ask(CheckMissing(kind, namespace, name))) is True


def list_objects(
    kind: Kind,
    namespace: str = "",
    *,
    labels: str = "",
    fields: str = "",
    optional: bool = False,
    incidental: bool = False,
) -> Search[list[Object]]:
    """The matching objects. If the user may not list them, the diagnosis is void, unless the list is ``optional``."""
    objects = yield from ask(ReadObjects(kind, namespace, labels, fields, optional, incidental))
    return [] if objects is FORBIDDEN else objects


class ViewedItems(SharedList[EncodedObject]):
    """The response to a ``ReadAll`` from a survey, which already has the views of the objects."""

    def __init__(self, views: Sequence[View]) -> None:
        super().__init__([view.encoded for view in views])
        self.views = SharedList(views)


def list_views(kind: Kind, namespace: str = "", *, labels: str = "") -> Search[list[View] | None]:
    """All matching objects in the form that plans take; None if they cannot all be read."""
    items = yield from ask(ReadAll(kind, namespace, labels))
    if isinstance(items, ViewedItems):
        return items.views
    parts = PartDecoder()
    return None if items is None or items is FORBIDDEN else [View(item, parts) for item in items]


def to_view(obj: Object) -> View:
    return View(encode(obj), PartDecoder())


def read_time() -> Search[float]:
    return ask(ReadTime())


def list_versions(kind: Kind, name: str, namespace: str = "", limit: int = 5) -> Search[list[Object]]:
    return ask(ReadVersions(kind, namespace, name, limit))


def read_log(pod: Object, container: str, *, previous: bool) -> Search[str]:
    meta = pod["metadata"]
    return ask(ReadLog(meta["namespace"], meta["name"], container, previous))


def run_search[Result](search: Search[Result], read: Callable[[ReadQuery], Any]) -> Result:
    """Perform a search with blocking reads."""
    try:
        query = next(search)
        while True:
            query = search.send(read(query))
    except StopIteration as end:
        result: Result = end.value
        return result


async def run_search_async[Result](search: Search[Result], read: Callable[[ReadQuery], Awaitable[Any]]) -> Result:
    try:
        query = next(search)
        while True:
            query = search.send(await read(query))
    except StopIteration as end:
        result: Result = end.value
        return result
