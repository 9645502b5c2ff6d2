"""``podium why``: everything that needs attention, or the root cause of one object's state and how it came about."""

import argparse
import json
import sys
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from msgspec.structs import replace

from orchestrator.api.reason import EXPLAINING_MANAGER
from orchestrator.apimachinery.encoded import EncodedObject, encode
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import adapt_advice, adapt_quoted_commands, format_remedies
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError, Query
from orchestrator.cli.remote.discovery import find_by_name
from orchestrator.cli.remote.resource import DiscoveredResource, InvalidName
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.remote.watching import WHY_PATH
from orchestrator.cli.show.problems import PROBLEMS_PATH, format_problems
from orchestrator.cli.status import fetch_degradations
from orchestrator.client import kinds
from orchestrator.client.kinds import PODS, Kind
from orchestrator.diagnostics.search import (
    FORBIDDEN,
    LOG_BYTES,
    LOG_LINES,
    CheckMissing,
    DryRun,
    ObjectRead,
    ReadAll,
    ReadLog,
    ReadObject,
    ReadObjects,
    ReadQuery,
    ReadTime,
    ReadVersions,
    RootCause,
    Subject,
)
from orchestrator.diagnostics.search import run_search as search

HISTORY_PATH = "/podium/v1/history"
CHAIN_PATH = "/podium/v1/chain"
NO_CHAIN: dict[str, Any] = {"steps": [], "placement": None}
CONNECTED_KINDS = {(kind.group, kind.resource) for kind in (kinds.SERVICES, kinds.INGRESSES)}
NAMED_KINDS = (
    *(kinds.DEPLOYMENTS, kinds.STATEFULSETS, kinds.DAEMONSETS, kinds.CRONJOBS, kinds.JOBS, kinds.PODS),
    *(kinds.SERVICES, kinds.INGRESSES, kinds.PERSISTENTVOLUMECLAIMS, kinds.HORIZONTALPODAUTOSCALERS),
    *(kinds.REPLICASETS, kinds.PODDISRUPTIONBUDGETS, kinds.NETWORKPOLICIES, kinds.CONFIGMAPS, kinds.SECRETS),
    *(kinds.NODES, kinds.NAMESPACES, kinds.PERSISTENTVOLUMES),
)
"""The kinds in which a name without a kind is looked up, in the order of preference."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", nargs="*", help="web · pod/web-1 · deployment web (default: list all problems)")
    parser.add_argument("--history", action="store_true", help="also print the writes that led to the state")
    parser.add_argument("--json", action="store_true", help="print the answer and its history as JSON")
    parser.add_argument("--short", action="store_true", help="print only the root cause and the next step")
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
        if not options.what:
            return _list_problems(session, options)
        # The server computes the list of problems, which therefore needs none of these slow imports.
        from orchestrator.diagnostics.facts import summarize_object
        from orchestrator.diagnostics.report import format_chain

        read, subjects = partial(_perform_read, session), _select_subjects(session, options.what)
        subject, root_cause = _diagnose_first_problem(subjects, read)
        if others := [other.title for other in subjects if other != subject]:
            print(f"this is about {subject.title}; the name also matches {', '.join(others)}", file=sys.stderr)
        kind, namespace, name = subject.kind, subject.namespace, subject.name
        facts = address = ""
        if root_cause is None and (kind.group, kind.resource) in CONNECTED_KINDS:
            root_cause, facts, address = _check_traffic(session, subject)
        if root_cause is not None and not options.json:
            advice = adapt_advice(root_cause.next, session.cluster_options)
            if advice and not options.short:
                print(root_cause.sentence, format_remedies(advice), sep="\n", flush=True)
            else:
                print(replace(root_cause, next=advice).line, flush=True)
            if root_cause.unchecked:
                print(f"not checked: {root_cause.unchecked}")
        elif not options.json:
            print(facts or search(summarize_object(kind, name, namespace), read), flush=True)
            if address and not options.short:
                print(address)
        degradations = [] if options.short and not options.json else fetch_degradations(session.connection)
        has_chain = (options.history or options.json) and not options.short
        path = _kind_to_resource(kind).build_path(namespace, name)
        cause_chain = _fetch_cause_chain(session, path) if has_chain else NO_CHAIN
        if options.json:
            reason = root_cause or RootCause("")
            result = {"sentence": reason.sentence, "next": reason.next, "path": list(reason.path), **cause_chain}
            result |= {"unchecked": reason.unchecked} if reason.unchecked else {}
            print(
                json.dumps(
                    result | {"degradations": [entry._asdict() for entry in degradations]} if degradations else result
                )
            )
            return 0
        for degradation in degradations:
            print(adapt_quoted_commands(degradation.format_line()))
        if root_cause is not None and len(root_cause.path) > 1 and not options.short:
            print(f"found by way of {' -> '.join(root_cause.path)}")
        for line in format_chain(cause_chain, session.now):
            print(line)
    return 0


def _list_problems(session: CommandSession, options: argparse.Namespace) -> int:
    """Print the problems of the namespace of ``-n``, else of the cluster if the user may read all of it."""
    if options.history:
        raise CommandError("podium why: --history needs an object, such as deployment/web", code=2)
    namespace = options.namespace or ("" if sessions.may_list_all_pods(session.connection) else session.own_namespace)
    try:
        survey = session.connection.get(PROBLEMS_PATH, {"namespace": namespace})
    except ApiError as error:
        if error.code not in (403, 404):
            raise
        from orchestrator.diagnostics.survey.problems import survey_cluster

        survey = search(survey_cluster(namespace), partial(_perform_read, session))  # The server is not Podium.
    degradations = fetch_degradations(session.connection)
    if options.json:
        print(json.dumps(survey | {"degradations": [entry._asdict() for entry in degradations]}))
    else:
        scope = f"in the namespace {namespace}" if namespace else "in the cluster"
        adapt_commands = partial(adapt_advice, cluster_options=session.cluster_options)
        print("\n".join(format_problems(survey, degradations, scope, adapt_commands)))
    return 0


def _check_traffic(session: CommandSession, subject: Subject) -> tuple[RootCause | None, str, str]:
    """Let the server try a connection to a pod. Returns the cause of a failure, else the facts and the address."""
    path = _kind_to_resource(subject.kind).build_path(subject.namespace, subject.name)
    try:
        answer = session.connection.get(WHY_PATH, {"path": path, "facts": "true", "connect": "true"})
    except ApiError as error:
        if error.code not in (403, 404):
            raise
        return None, "", ""
    if answer["sentence"]:
        return RootCause(answer["sentence"], answer["next"], tuple(answer["path"])), "", ""
    url, command = (answer.get("address", {}).get(field, "") for field in ("url", "command"))
    command = adapt_advice(command, session.cluster_options)
    address = f"{url}, while this runs: {command}" if url and command else url or command
    return None, answer.get("facts", ""), address and f"address: {address}"


def _select_subjects(session: CommandSession, args: Sequence[str]) -> list[Subject]:
    """The object that the arguments select, or for a name without a kind all objects of that name."""
    if len(args) == 1 and args[0] and "/" not in args[0]:
        named = [Subject(kind, session.own_namespace if kind.namespaced else "", args[0]) for kind in NAMED_KINDS]
        if found := [subject for subject in named if _exists(session, subject)]:
            return found
        if "," not in args[0] and not (
            find_by_name(session.discovery.list_resources(), args[0]) or session.discovery.list_category(args[0])
        ):
            raise CommandError(
                f"found no object named {args[0]!r} in {session.own_namespace}; -n selects another namespace, and "
                "KIND/NAME a deleted object or one of a rarer kind"
            )
    resource, name = words.select_one_object(session, args)
    kind = Kind(resource.group, resource.version, resource.resource, resource.kind, resource.namespaced)
    return [Subject(kind, session.resolve_namespace(resource), name)]


def _exists(session: CommandSession, subject: Subject) -> bool:
    return _perform_read(session, ReadObject(subject.kind, subject.namespace, subject.name)) not in (None, FORBIDDEN)


def _diagnose_first_problem(
    subjects: Sequence[Subject], read: Callable[[ReadQuery], Any]
) -> tuple[Subject, RootCause | None]:
    """The first subject that has a problem, with its cause; else the first subject."""
    from orchestrator.diagnostics.diagnosis import explain_object

    for subject in subjects:
        if root_cause := search(explain_object(subject.kind, subject.name, subject.namespace), read):
            return subject, root_cause
    return subjects[0], None


def _fetch_cause_chain(session: CommandSession, path: str) -> dict[str, Any]:
    """Fetch the chain of causes of an object; ``NO_CHAIN`` if access is denied or the server is not Podium."""
    try:
        cause_chain: dict[str, Any] = session.connection.get(CHAIN_PATH, {"path": path})
    except ApiError as error:
        if error.code not in (403, 404):
            raise
        return NO_CHAIN
    return cause_chain


def _perform_read(session: CommandSession, request: ReadQuery) -> Any:
    """Perform one read of a diagnosis. The result is empty if the server lacks the data."""
    try:
        match request:
            case ReadObject():
                return session.get(_kind_to_resource(request.kind), request.name, request.namespace)
            case ReadObjects():
                resource = _kind_to_resource(request.kind)
                return session.list(resource, request.namespace, labels=request.labels, fields=request.fields)
            case ReadAll():
                return _fetch_complete_list(session, request)
            case ReadTime():
                return session.now
            case DryRun():
                path = _kind_to_resource(request.kind).build_path(request.namespace)
                query = {"dryRun": "All", "fieldManager": EXPLAINING_MANAGER}
                session.connection.request("POST", path, query, request.manifest)
                return None
            case CheckMissing():
                session.get(_kind_to_resource(request.kind), request.name, request.namespace)
                return False
            case ReadVersions():
                path = _kind_to_resource(request.kind).build_path(request.namespace, request.name)
                return session.connection.get(HISTORY_PATH, {"path": path, "limit": request.limit})["versions"]
            case ReadLog():
                return _fetch_log_tail(session, request)
    except InvalidName:  # A reference in a spec need not be a valid name.
        return bool(request.name) if isinstance(request, CheckMissing) else _get_empty_result(request)
    except ApiError as error:
        if isinstance(request, DryRun):
            return error.status
        if error.code == 403 and isinstance(request, ObjectRead):
            return FORBIDDEN
        if error.code not in (400, 403, 404, 500):
            raise
        return error.code == 404 if isinstance(request, CheckMissing) else _get_empty_result(request)


def _get_empty_result(request: ReadQuery) -> Any:
    if isinstance(request, ReadLog):
        return ""
    return None if isinstance(request, ReadAll | ReadObject) else []


def _fetch_complete_list(session: CommandSession, request: ReadAll) -> list[EncodedObject] | None:
    kind, query = request.kind, {"labelSelector": request.labels, "fieldSelector": request.fields}
    query["limit"] = str(request.limit)
    page = session.connection.get(_kind_to_resource(kind).build_path(request.namespace), query)
    if page["metadata"].get("continue"):
        return None
    return [encode({"apiVersion": kind.api_version, "kind": kind.kind, **item}) for item in page.get("items") or ()]


def _fetch_log_tail(session: CommandSession, request: ReadLog) -> str:
    path = _kind_to_resource(PODS).build_path(request.namespace, request.pod) + "/log"
    query: Query = {
        "container": request.container,
        "tailLines": LOG_LINES,
        "limitBytes": LOG_BYTES,
        "previous": request.previous,
    }
    with session.connection.open_stream(path, query, accept="*/*") as response:
        return response.read().decode(errors="replace")


def _kind_to_resource(kind: Kind) -> DiscoveredResource:
    return DiscoveredResource(kind.group, kind.version, kind.resource, "", kind.kind, kind.namespaced)
