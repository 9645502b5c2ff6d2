"""Keeps a diagnosis from drawing conclusions from reads that the user may not make."""

from collections.abc import Iterable

from msgspec.structs import replace

from orchestrator.api.reason import format_names
from orchestrator.client.kinds import Kind
from orchestrator.diagnostics.search import FORBIDDEN, ObjectRead, ReadAll, ReadObjects, RootCause, Search, State

ADVICE = "Ask a user with these permissions to run podium why."


def record_forbidden_reads[Result](search: Search[Result]) -> Search[tuple[Result, list[ObjectRead]]]:
    """The result of ``search``, and those of its reads that the user may not make."""
    forbidden: list[ObjectRead] = []
    response: object = None
    while True:
        try:
            query = search.send(response)
        except StopIteration as end:
            return end.value, forbidden
        response = yield query
        if response is FORBIDDEN and isinstance(query, ObjectRead):
            forbidden.append(query)


def describe_forbidden_kinds(kinds: Iterable[Kind]) -> str:
    resources = ", ".join(sorted({kind.resource for kind in kinds}))
    return resources and f"{resources}, which you may not read"


def report_forbidden_reads(title: str, search: Search[RootCause | None]) -> Search[RootCause | None]:
    """Run the diagnosis of the object ``title``, and add the forbidden reads to its result."""
    cause, forbidden = yield from record_forbidden_reads(search)
    for query in forbidden:
        if isinstance(query, ReadObjects) and not query.optional:
            sentence = f"{title} cannot be diagnosed: you may not {_describe_read(query)}"
            return RootCause(sentence, ADVICE, is_known=False, state=State.UNCHECKED)
    if cause is not None and cause.state is State.UNCHECKED:
        return cause
    if cause is not None and cause.is_known:
        return replace(cause, unchecked=describe_forbidden_kinds(query.kind for query in forbidden))
    reads = [_describe_read(query) for query in forbidden if cause or not _is_incidental(query)]
    if not reads:
        return cause
    cause = cause or RootCause(f"{title} could be checked only in part", ADVICE, is_known=False, state=State.UNCHECKED)
    return replace(cause, sentence=f"{cause.sentence}; you may not {format_names(reads)}")


def _is_incidental(query: ObjectRead) -> bool:
    return isinstance(query, ReadObjects) and query.incidental


def _describe_read(query: ObjectRead) -> str:
    scope = f" in {query.namespace or 'all namespaces'}" if query.kind.namespaced else ""
    if isinstance(query, ReadAll | ReadObjects):
        return f"list {query.kind.resource}{scope}"
    return f"get {query.kind.kind.lower()}/{query.name}{scope}"
