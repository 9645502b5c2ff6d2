"""What ``podium why`` says: the responses of ``/podium/v1/why``, ``/podium/v1/chain`` and ``/podium/v1/problems``."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

import msgspec

from actors import Ref
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apiserver.frontend_messages import ServerRequest
from orchestrator.apiserver.offloading import Offloader
from orchestrator.client import kinds
from orchestrator.client.protocol import Identity, Options
from orchestrator.client.requests import list_
from orchestrator.diagnostics.diagnosis import explain_object
from orchestrator.diagnostics.facts import summarize_object
from orchestrator.diagnostics.history.chain import ChainStep, find_cause_subject, trace_chain
from orchestrator.diagnostics.search import (
    Connect,
    ReadQuery,
    Search,
    Subject,
    get_object,
    run_search_async,
)
from orchestrator.diagnostics.survey.problems import survey_cluster
from orchestrator.diagnostics.traffic.address import find_address
from orchestrator.diagnostics.traffic.connection import check_connections
from orchestrator.ui.log_tail import LogReader
from orchestrator.ui.namespace_map import find_broken_links
from orchestrator.ui.pod_connection import Connector
from orchestrator.ui.reads import perform_read, send_read

ReplayScheduling = Callable[[str, str, Mapping[str, Sequence[EncodedObject]]], Awaitable[Object]]
"""Schedules a pod again to tell filters and scores. It is passed in, as the API server may not import the scheduler."""
MAX_REPLAYED = 10_000
"""Maximum number of objects of one kind for replaying a scheduling decision, which takes about a second of CPU time."""
CLUSTER_KINDS = (
    kinds.NODES,
    kinds.PODS,
    kinds.NAMESPACES,
    kinds.STORAGECLASSES,
    kinds.CSINODES,
    kinds.PERSISTENTVOLUMES,
    kinds.PERSISTENTVOLUMECLAIMS,
)
NAMESPACE_KINDS = (kinds.SERVICES, kinds.REPLICASETS, kinds.STATEFULSETS, kinds.REPLICATIONCONTROLLERS)
"""Kinds that are listed in the pod's namespace. With ``CLUSTER_KINDS`` they determine which node a pod gets."""


async def build_why_response(
    api: Ref[ServerRequest],
    identity: Identity,
    subject: Subject,
    *,
    offloader: Offloader | None = None,
    now: float | None = None,
    read_log: LogReader | None = None,
    with_facts: bool = False,
    connect: Connector | None = None,
    host: str = "",
) -> Object:
    """The root cause and the next step. If nothing is wrong, these are empty, and ``with_facts`` adds the facts.

    With ``connect``, a pod of a Service or an Ingress must accept a connection. ``host`` is passed to ``find_address``.
    """
    search = answer_why(subject, with_facts=with_facts, may_connect=connect is not None, host=host)
    return await perform_search(api, identity, search, offloader, now, read_log, connect)


def answer_why(subject: Subject, *, with_facts: bool, may_connect: bool, host: str) -> Search[Object]:
    kind, name, namespace = subject.kind, subject.name, subject.namespace
    cause, checks, address = (yield from explain_object(kind, name, namespace)), None, None
    if cause is None and with_facts and kind in (kinds.SERVICES, kinds.INGRESSES):
        obj = yield from get_object(kind, name, namespace)
        if obj is not None:
            address = yield from find_address(kind, obj, host)
            if may_connect:
                check = yield from check_connections(kind, obj)
                cause, checks = check.cause, check.facts
    response: Object = {"sentence": "", "next": "", "path": []}
    if checks is not None:
        response["connected"] = True
    if cause is not None:
        response |= {"unchecked": cause.unchecked} if cause.unchecked else {}
        return response | {
            "sentence": cause.sentence,
            "next": cause.next,
            "path": list(cause.path),
            "state": cause.state.value,
        }
    if with_facts:
        response["facts"] = yield from summarize_object(kind, name, namespace, checks)
    return response | ({"address": msgspec.structs.asdict(address)} if address else {})


async def build_problems_response(
    api: Ref[ServerRequest],
    identity: Identity,
    namespace: str = "",
    *,
    offloader: Offloader | None = None,
    now: float | None = None,
    read_log: LogReader | None = None,
) -> Object:
    """Everything that needs attention in ``namespace``, or in the whole cluster."""
    survey = survey_cluster(namespace, find_broken_links)
    return await perform_search(api, identity, survey, offloader, now, read_log)


async def build_chain_response(
    api: Ref[ServerRequest],
    identity: Identity,
    requested: Subject,
    replay: ReplayScheduling | None,
    *,
    offloader: Offloader | None = None,
    now: float | None = None,
) -> Object:
    """The writes that led to the object's state, and for a bound pod why the scheduler chose its node."""
    diagnosis = explain_object(requested.kind, requested.name, requested.namespace)
    subject = find_cause_subject(requested, await perform_search(api, identity, diagnosis, offloader, now))
    steps = await perform_search(api, identity, trace_chain(subject), offloader, now)
    binding_step = next((step for step in reversed(steps) if step.node and step.subject == subject), None)
    placement = (
        None if binding_step is None or replay is None else await _replay_placement(api, identity, binding_step, replay)
    )
    return {"steps": [_encode_step(step) for step in steps], "placement": placement}


async def perform_search[Result](
    api: Ref[ServerRequest],
    identity: Identity,
    search: Search[Result],
    offloader: Offloader | None,
    now: float | None,
    read_log: LogReader | None = None,
    connect: Connector | None = None,
) -> Result:
    """With an ``offloader``, the search computes in a worker thread, because it may compare very large objects."""

    async def read(query: ReadQuery) -> Any:
        if isinstance(query, Connect) and connect is not None:
            return await connect(query)
        return await perform_read(api, identity, query, now, read_log)

    if offloader is None:
        return await run_search_async(search, read)
    step = await offloader.run_in_thread(_advance_search, search, None)
    while not isinstance(step, StopIteration):
        step = await offloader.run_in_thread(_advance_search, search, await read(step))
    result: Result = step.value
    return result


def _advance_search(search: Search[object], read_result: object) -> ReadQuery | StopIteration:
    """The next read of a search, or its end. The end is returned, because a future cannot raise ``StopIteration``."""
    try:
        return search.send(read_result)
    except StopIteration as end:
        return end


async def _replay_placement(
    api: Ref[ServerRequest], identity: Identity, binding_step: ChainStep, replay: ReplayScheduling
) -> Object:
    pod, objects = binding_step.subject, {}
    options = Options(limit=MAX_REPLAYED, at=binding_step.revision - 1)
    for kind in (*CLUSTER_KINDS, *NAMESPACE_KINDS):
        request = list_(kind, pod.namespace if kind in NAMESPACE_KINDS else "", options)
        response = await send_read(api, identity, request)
        if response.items is None or response.continue_token:
            cause = {200: f"there were over {MAX_REPLAYED:,}", 403: "you may not list all"}.get(response.code)
            text = f"cannot be told: {cause or 'the history no longer has the'} {kind.resource}"
            return {"node": binding_step.node, "sentence": text, "refused": [], "ranked": []}
        objects[kind.resource] = response.items
    return await replay(f"{pod.namespace}/{pod.name}", binding_step.node, objects)


def _encode_step(step: ChainStep) -> Object:
    subject = step.subject
    return {
        "revision": step.revision,
        "time": step.time,
        "by": step.by,
        "did": step.did,
        "object": subject.title,
        "path": subject.kind.target(subject.namespace, subject.name).path,
        "cause": step.cause,
        "fields": list(step.fields),
    }
