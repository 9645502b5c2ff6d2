"""The controllers that perform Stages: one for pods, one for nodes.

An object waits for the delay of the Stage that was chosen for its current revision. When it changes meanwhile, the
choice is made again, as in KWOK.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from orchestrator.client.cache import Index
from orchestrator.client.kinds import NODES, PODS, Kind
from orchestrator.client.protocol import Response
from orchestrator.client.recorder import involved
from orchestrator.client.requests import delete
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched, own_keys
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, requeue_after, retry
from orchestrator.controllers.stages import steps
from orchestrator.controllers.stages.claims import Claims
from orchestrator.controllers.stages.errors import StageError
from orchestrator.controllers.stages.functions import functions
from orchestrator.controllers.stages.lifecycle import Lifecycle, expressions
from orchestrator.controllers.stages.queries import check
from orchestrator.controllers.stages.stage import Emit, Stage, read

STAGES = Kind("kwok.x-k8s.io", "v1alpha1", "stages", "Stage", namespaced=False)
ALL = "*"
"""The queue key that stands for a change of any Stage."""
GONE = ("NotFound", "Conflict")
"""Error reasons that are not retried: the next change of the object triggers a new choice of Stage."""


class Due(NamedTuple):
    """The Stage to apply to an object at ``moment``, if the object still has this revision."""

    revision: int
    stage: Stage
    moment: float


class Player(Controller):
    """The base of the controllers that apply Stages. ``address`` returns a free IP address for a pod."""

    def __init__(self, *args: Any, claims: Claims, address: Callable[[], str], **options: Any) -> None:
        super().__init__(*args, **options)
        self._claims = claims
        self._address = address
        self._lifecycle: Lifecycle | None = None
        self._due: dict[str, Due] = {}
        self._playing: View | None = None
        """The object for which templates are rendered."""

    def watches(self) -> list[Watched]:
        return [Watched(STAGES, _all), Watched(self.kind, own_keys)]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {kind: {} for kind in (PODS, NODES) if kind != self.kind}

    async def reconcile(self, key: str) -> Outcome:
        if key == ALL:
            self._learn()
            return DONE
        view = self.cache(self.kind).get_key(key)
        if view is None or self._lifecycle is None:
            self._due.pop(key, None)
            return DONE
        due, now = self._due.get(key), self.now()
        if due is None or due.revision != view.revision:
            found = self._lifecycle.choose(view.object, self.context.random, now) if self.follows(view) else None
            if found is None:
                self._due.pop(key, None)
                return await self.unmatched(key, view)
            self.claim(view)
            due = self._due[key] = Due(view.revision, found.stage, now + found.delay_seconds)
        if due.moment > now:
            return requeue_after(due.moment - now)
        return await self._play(key, view, due.stage)

    def follows(self, view: View) -> bool:
        """Whether Stages may change the object."""
        return True

    def claim(self, view: View) -> None:
        """Called when a Stage has selected the object."""

    async def unmatched(self, key: str, view: View) -> Outcome:
        """Called when no Stage selects the object."""
        return DONE

    def learned(self, lifecycle: Lifecycle | None) -> None:
        """Called when the Stages have changed."""

    def _learn(self) -> None:
        known = functions(self.now, self.cache(NODES), self.cache(PODS), self._address, self._node)
        stages = []
        for view in self.cache(STAGES).list():
            if (view.spec.get("resourceRef") or {}).get("kind") != self.kind.kind:
                continue
            try:
                stage = read(view.object, known)
                for one in expressions(stage) if stage else ():
                    check(one)
                if stage is not None:
                    stages.append(stage)
            except StageError as error:
                self.event(STAGES, view, "InvalidStage", str(error), warning=True)
        self._lifecycle = Lifecycle(stages) if stages else None
        self._due.clear()
        self.learned(self._lifecycle)
        for view in self.cache(self.kind).list():
            self.queue.add(view.key, ())

    async def _play(self, key: str, view: View, stage: Stage) -> Outcome:
        """Perform the steps in order. A refused one ends the Stage."""
        obj = view.object
        for step in stage.steps:
            if isinstance(step, Emit):
                self.recorder.event(involved(self.kind, view), step.type or "Normal", step.reason, step.message)
                continue
            self._playing = view
            try:
                request = steps.request(self.kind, view, obj, step)
            except StageError as error:
                self.event(self.kind, view, "StageFailed", f"{stage.name}: {error}", warning=True)
                return DONE
            if request is None:
                continue
            refused = refusals(await self._sent(key, request))
            if refused:
                _, reason, message = refused[0]
                return DONE if reason in GONE else retry(f"{stage.name}: {message}")
        return DONE

    def _node(self) -> str:
        """The node of the object that changes."""
        view = self._playing
        if view is None:
            return ""
        return view.name if self.kind == NODES else view.spec.get("nodeName", "")

    async def _sent(self, key: str, request: Any) -> list[Response]:
        target = request.target
        if target.resource == self.kind.resource:
            return await self.write(key, self.kind, [request])
        return await self.client.batch([request])


class PodStages(Player, kind=PODS):
    """Only pods on a node follow Stages."""

    def follows(self, view: View) -> bool:
        return bool(view.spec.get("nodeName"))

    def claim(self, view: View) -> None:
        self._claims.uids.add(view.uid)

    def learned(self, lifecycle: Lifecycle | None) -> None:
        self._claims.pods = lifecycle
        self._claims.uids &= {view.uid for view in self.cache(PODS).list()}

    async def unmatched(self, key: str, view: View) -> Outcome:
        """Completes the deletion of a pod that follows Stages, because its kubelet no longer manages it."""
        if view.deleting and view.uid in self._claims.uids:
            await self.write(key, PODS, [delete(PODS, view.name, view.namespace, uid=view.uid, grace_seconds=0)])
        return DONE


class NodeStages(Player, kind=NODES):
    def claim(self, view: View) -> None:
        self._claims.nodes.add(view.name)


def _all(old: View | None, new: View | None) -> Iterable[str]:
    return (ALL,)
