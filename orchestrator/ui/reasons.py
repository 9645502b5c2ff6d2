"""What ``podium why`` says about the object at a path of the API: ``GET /podium/v1/why`` and ``/podium/v1/chain``."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial

from actors import Ref
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apiserver.frontend_messages import ServerRequest
from orchestrator.apiserver.offloading import Offloader
from orchestrator.client import kinds
from orchestrator.client.protocol import Identity, Options
from orchestrator.client.requests import list_
from orchestrator.diagnostics.chain import ChainStep, find_cause_subject, trace_chain
from orchestrator.diagnostics.diagnosis import explain_object
from orchestrator.diagnostics.facts import summarize_object
from orchestrator.diagnostics.search import ReadQuery, Result, RootCause, Search, Subject, run_search_async
from orchestrator.ui.log_tail import LogReader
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
) -> Object:
    """The root cause and the next step. If nothing is wrong, these are empty, and ``with_facts`` adds the facts."""
    search = explain_object(subject.kind, subject.name, subject.namespace)
    diagnosis = await _perform_search(api, identity, search, offloader, now, read_log) or RootCause("")
    response: Object = {"sentence": diagnosis.sentence, "next": diagnosis.next, "path": list(diagnosis.path)}
    if with_facts and not diagnosis.sentence:
        summary = summarize_object(subject.kind, subject.name, subject.namespace)
        response["facts"] = await _perform_search(api, identity, summary, offloader, now)
    return response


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
    subject = find_cause_subject(requested, await _perform_search(api, identity, diagnosis, offloader, now))
    steps = await _perform_search(api, identity, trace_chain(subject), offloader, now)
    binding_step = next((step for step in reversed(steps) if step.node and step.subject == subject), None)
    placement = (
        None if binding_step is None or replay is None else await _replay_placement(api, identity, binding_step, replay)
    )
    return {"steps": [_encode_step(step) for step in steps], "placement": placement}


async def _perform_search(
    api: Ref[ServerRequest],
    identity: Identity,
    search: Search[Result],
    offloader: Offloader | None,
    now: float | None,
    read_log: LogReader | None = None,
) -> Result:
    """With an ``offloader``, the search computes in a worker thread, because it may compare very large objects."""
    read = partial(perform_read, api, identity, now=now, read_log=read_log)
    if offloader is None:
        return await run_search_async(search, read)
    step = await offloader.run_in_thread(_advance_search, search, None)
    while not isinstance(step, StopIteration):
        step = await offloader.run_in_thread(_advance_search, search, await read(step))
    result: Result = step.value
    return result


def _advance_search(search: Search[Result], read_result: object) -> ReadQuery | StopIteration:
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
