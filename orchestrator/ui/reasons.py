"""What ``podium why`` says about the object at a path of the API: ``GET /podium/v1/why`` and ``/podium/v1/chain``."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial

from actors import Ref
from orchestrator.apimachinery.encoded import Encoded, Object
from orchestrator.apiserver.door_messages import ServerRequest
from orchestrator.client import kinds
from orchestrator.client.protocol import ApiRequest, Identity, Options
from orchestrator.client.requests import list_
from orchestrator.ui.past import path_of
from orchestrator.ui.reads import REQUEST_SECONDS, read
from orchestrator.why.answer import explain
from orchestrator.why.chain import Step, chain, subject_of
from orchestrator.why.search import Reason, Subject, run_async

Replay = Callable[[str, str, Mapping[str, Sequence[Encoded]]], Awaitable[Object]]
"""Schedules a pod again to tell filters and scores. It is passed in, as the API server may not import the scheduler."""
MAX_REPLAYED = 10_000
"""Maximum number of objects of one kind for replaying a scheduling decision, which takes about a second of CPU time."""
OF_CLUSTER = (
    kinds.NODES,
    kinds.PODS,
    kinds.NAMESPACES,
    kinds.STORAGECLASSES,
    kinds.CSINODES,
    kinds.PERSISTENTVOLUMES,
    kinds.PERSISTENTVOLUMECLAIMS,
)
OF_NAMESPACE = (kinds.SERVICES, kinds.REPLICASETS, kinds.STATEFULSETS, kinds.REPLICATIONCONTROLLERS)
"""Kinds that are listed in the pod's namespace. With ``OF_CLUSTER`` they determine which node a pod gets."""


async def reason(api: Ref[ServerRequest], who: Identity, asked: Subject) -> Object:
    """The root cause and the next step; empty texts if nothing is wrong."""
    found = await _diagnose(api, who, asked) or Reason("")
    return {"sentence": found.sentence, "next": found.next, "path": list(found.path)}


async def story(api: Ref[ServerRequest], who: Identity, asked: Subject, replay: Replay | None) -> Object:
    """The writes that led to the object's state, and for a bound pod why the scheduler chose its node."""
    subject = subject_of(asked, await _diagnose(api, who, asked))
    steps = await run_async(chain(subject), partial(read, api, who))
    bound = next((step for step in reversed(steps) if step.node and step.subject == subject), None)
    placement = None if bound is None or replay is None else await _placement(api, who, bound, replay)
    return {"steps": [_shown(step) for step in steps], "placement": placement}


async def _diagnose(api: Ref[ServerRequest], who: Identity, asked: Subject) -> Reason | None:
    return await run_async(explain(asked.kind, asked.name, asked.namespace), partial(read, api, who))


async def _placement(api: Ref[ServerRequest], who: Identity, bound: Step, replay: Replay) -> Object:
    pod, objects = bound.subject, {}
    options = Options(limit=MAX_REPLAYED, at=bound.revision - 1)
    for kind in (*OF_CLUSTER, *OF_NAMESPACE):
        asked = list_(kind, pod.namespace if kind in OF_NAMESPACE else "", options)
        response = await api.ask(ApiRequest(who, asked), REQUEST_SECONDS)
        if response.items is None or response.continue_token:
            why = {200: f"there were over {MAX_REPLAYED:,}", 403: "you may not list all"}.get(response.code)
            text = f"cannot be told: {why or 'the history no longer has the'} {kind.resource}"
            return {"node": bound.node, "sentence": text, "refused": [], "ranked": []}
        objects[kind.resource] = response.items
    return await replay(f"{pod.namespace}/{pod.name}", bound.node, objects)


def _shown(step: Step) -> Object:
    about = step.subject
    return {
        "revision": step.revision,
        "time": step.time,
        "by": step.by,
        "did": step.did,
        "object": about.title,
        "path": path_of(about.kind.target(about.namespace, about.name)),
        "cause": step.cause,
        "fields": list(step.fields),
    }
