"""``podium why``: the root cause of an object's state in one sentence, what to do next, and how it came about."""

from __future__ import annotations

import argparse
import json
from typing import Any

from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError, Query
from orchestrator.cli.remote.resource import Resource
from orchestrator.cli.remote.session import Session
from orchestrator.client.kinds import PODS, Kind
from orchestrator.why.answer import explain
from orchestrator.why.report import lines
from orchestrator.why.search import Lacks, Read, ReadLog, ReadPast, Reason, Wanted
from orchestrator.why.search import run as search

HISTORY = "/podium/v1/history"
CHAIN = "/podium/v1/chain"
NO_CHAIN: dict[str, Any] = {"steps": [], "placement": None}
LOG_LINES, LOG_BYTES = 30, 16_384
"""How much of a log's tail is searched for the cause of a crash."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", nargs="+", help="pod/web-1 · deployment web")
    parser.add_argument("--json", action="store_true", help="print the same as JSON")
    parser.add_argument("--short", action="store_true", help="print only the root cause and the next step")
    sessions.arguments(parser)


def run(options: argparse.Namespace) -> int:
    with Session.begin(options) as session:
        resource, name = words.one(session, options.what)
        kind = Kind(resource.group, resource.version, resource.resource, resource.kind, resource.namespaced)
        place = session.place(resource)
        found = search(explain(kind, name, place), lambda wanted: _read(session, wanted))
        if not options.json:
            print(f"{resource.title(name)} is as it should be" if found is None else found.line, flush=True)
        told = NO_CHAIN if options.short else _chain(session, resource.path(place, name))
        if options.json:
            shown = found or Reason("")
            print(json.dumps({"sentence": shown.sentence, "next": shown.next, "path": list(shown.path), **told}))
            return 0
        if found is not None and len(found.path) > 1 and not options.short:
            print(f"found by way of {' -> '.join(found.path)}")
        for line in lines(told, session.now):
            print(line)
    return 0


def _chain(session: Session, path: str) -> dict[str, Any]:
    """Fetch the chain of causes of an object; ``NO_CHAIN`` if access is denied or the server is not Podium."""
    try:
        found: dict[str, Any] = session.connection.get(CHAIN, {"path": path})
    except ApiError as error:
        if error.code not in (403, 404):
            raise
        return NO_CHAIN
    return found


def _read(session: Session, wanted: Wanted) -> Any:
    """Perform one read of a diagnosis. The result is empty if access is denied or the server lacks the data."""
    try:
        match wanted:
            case Read():
                resource = _resource(wanted.kind)
                if wanted.name:
                    return session.get(resource, wanted.name, wanted.namespace)
                return session.list(resource, wanted.namespace, labels=wanted.labels, fields=wanted.fields)
            case Lacks():
                session.get(_resource(wanted.kind), wanted.name, wanted.namespace)
                return False
            case ReadPast():
                path = _resource(wanted.kind).path(wanted.namespace, wanted.name)
                return session.connection.get(HISTORY, {"path": path, "limit": wanted.limit})["versions"]
            case ReadLog():
                return _log(session, wanted)
    except ApiError as error:
        if error.code not in (400, 403, 404, 500):
            raise
        return error.code == 404 if isinstance(wanted, Lacks) else _nothing(wanted)


def _nothing(wanted: Wanted) -> Any:
    if isinstance(wanted, ReadLog):
        return ""
    return None if isinstance(wanted, Read) and wanted.name else []


def _log(session: Session, wanted: ReadLog) -> str:
    path = _resource(PODS).path(wanted.namespace, wanted.pod) + "/log"
    query: Query = {
        "container": wanted.container,
        "tailLines": LOG_LINES,
        "limitBytes": LOG_BYTES,
        "previous": wanted.previous,
    }
    with session.connection.open(path, query, accept="*/*") as answer:
        return answer.read().decode(errors="replace")


def _resource(kind: Kind) -> Resource:
    return Resource(kind.group, kind.version, kind.resource, "", kind.kind, kind.namespaced)
