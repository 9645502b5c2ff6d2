"""Keeps a diagnosis from drawing conclusions from reads that the user may not make."""

from msgspec.structs import replace

from orchestrator.api.reason import format_names
from orchestrator.diagnostics.search import FORBIDDEN, CheckMissing, ReadAll, ReadObjects, RootCause, Search, State

ADVICE = "Ask a user with these permissions to run podium why."


def report_forbidden_reads(title: str, search: Search[RootCause | None]) -> Search[RootCause | None]:
    """Run the diagnosis of the object ``title``. Unless it finds the cause, the result names the forbidden reads."""
    forbidden: list[str] = []
    response: object = None
    while True:
        try:
            query = search.send(response)
        except StopIteration as end:
            return _add_forbidden_reads(title, end.value, forbidden)
        response = yield query
        if response is not FORBIDDEN:
            continue
        assert isinstance(query, ReadObjects | ReadAll | CheckMissing)
        if not (isinstance(query, ReadObjects) and query.incidental):
            forbidden.append(_describe_read(query))
        if not isinstance(query, ReadObjects) or query.name:
            response = False if isinstance(query, CheckMissing) else None
        elif query.optional:
            response = []
        else:
            sentence = f"{title} cannot be diagnosed: you may not {forbidden[-1]}"
            return RootCause(sentence, ADVICE, is_known=False, state=State.UNCHECKED)


def _add_forbidden_reads(title: str, cause: RootCause | None, forbidden: list[str]) -> RootCause | None:
    if not forbidden or (cause is not None and cause.is_known):
        return cause
    cause = cause or RootCause(f"{title} could be checked only in part", ADVICE, is_known=False, state=State.UNCHECKED)
    return replace(cause, sentence=f"{cause.sentence}; you may not {format_names(forbidden)}")


def _describe_read(query: ReadObjects | ReadAll | CheckMissing) -> str:
    scope = f" in {query.namespace or 'all namespaces'}" if query.kind.namespaced else ""
    if isinstance(query, ReadAll) or not query.name:
        return f"list {query.kind.resource}{scope}"
    return f"get {query.kind.kind.lower()}/{query.name}{scope}"
