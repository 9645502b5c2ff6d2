"""The controllers that perform Stages: one for pods, one for nodes.

An object waits for the delay of the Stage that was chosen for its current revision. When it changes meanwhile, the
choice is made again, as in KWOK.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.cache import Index
from orchestrator.client.kinds import NODES, PODS, Kind
from orchestrator.client.protocol import Response
from orchestrator.client.recorder import build_involved_object
from orchestrator.client.requests import delete
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.stages import steps
from orchestrator.controllers.stages.claims import StageClaims
from orchestrator.controllers.stages.errors import StageError
from orchestrator.controllers.stages.functions import build_template_functions
from orchestrator.controllers.stages.lifecycle import StageLifecycle, list_stage_expressions
from orchestrator.controllers.stages.queries import validate_expression
from orchestrator.controllers.stages.stage import EventStep, Stage, parse_stage

STAGES = Kind("kwok.x-k8s.io", "v1alpha1", "stages", "Stage", namespaced=False)
ANY_STAGE_KEY = "*"
"""The queue key that stands for a change of any Stage."""
NON_RETRIED_REASONS = ("NotFound", "Conflict")
"""Error reasons that are not retried: the next change of the object triggers a new choice of Stage."""


class PendingStage(NamedTuple):
    """The Stage to apply to an object at ``due_at``, if the object still has this revision."""

    revision: int
    stage: Stage
    due_at: float


class StageController(Controller):
    """The base of the controllers that apply Stages. ``address`` returns a free IP address for a pod."""

    def __init__(self, *args: Any, claims: StageClaims, address: Callable[[], str], **options: Any) -> None:
        super().__init__(*args, **options)
        self._claims = claims
        self._address = address
        self._lifecycle: StageLifecycle | None = None
        self._pending_stages: dict[str, PendingStage] = {}
        self._failed_stages: set[str] = set()
        """The Stages whose failing selector has been reported."""
        self._current_view: View | None = None
        """The object for which templates are rendered."""

    def watches(self) -> list[WatchedKind]:
        return [WatchedKind(STAGES, _shared_key_for_stage_change), WatchedKind(self.kind, own_keys)]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {kind: {} for kind in (PODS, NODES) if kind != self.kind}

    async def reconcile(self, key: str) -> Outcome:
        if key == ANY_STAGE_KEY:
            self._reload_stages()
            return DONE
        view = self.cache(self.kind).get_key(key)
        if view is None or self._lifecycle is None:
            self.queue.cancel_delay(key)
            self._pending_stages.pop(key, None)
            return DONE
        pending, now = self._pending_stages.get(key), self.now()
        if pending is None or pending.revision != view.revision:
            next_stage = (
                self._lifecycle.choose_next_stage(self.get_selectable_object(view), self.context.random, now)
                if self.is_eligible(view)
                else None
            )
            self._report_failed_selectors(self._lifecycle.failures)
            if next_stage is None:
                self._pending_stages.pop(key, None)
                return await self.on_no_stage_selected(key, view)
            self.on_stage_selected(view)
            pending = self._pending_stages[key] = PendingStage(
                view.revision, next_stage.stage, now + next_stage.delay_seconds
            )
        if pending.due_at > now:
            return requeue_after(pending.due_at - now)
        return await self._apply_stage(key, view, pending.stage)

    def _report_failed_selectors(self, failures: Mapping[str, str]) -> None:
        for name in sorted(failures.keys() - self._failed_stages):
            self._failed_stages.add(name)
            if (stage := self.cache(STAGES).get_key(name)) is not None:
                self.event(STAGES, stage, "SelectorFailed", failures[name], warning=True)

    def is_eligible(self, view: View) -> bool:
        """Whether Stages may change the object."""
        return True

    def get_selectable_object(self, view: View) -> Object:
        """The object as the selectors of Stages see it."""
        return view.object

    def on_stage_selected(self, view: View) -> None:
        """Called when a Stage has selected the object."""

    async def on_no_stage_selected(self, key: str, view: View) -> Outcome:
        """Called when no Stage selects the object."""
        return DONE

    def on_stages_changed(self, lifecycle: StageLifecycle | None) -> None:
        """Called when the Stages have changed."""

    def _reload_stages(self) -> None:
        template_functions = build_template_functions(
            self.now, self.cache(NODES), self.cache(PODS), self._address, self._get_current_node_name
        )
        stages = []
        for view in self.cache(STAGES).list():
            kind = (view.spec.get("resourceRef") or {}).get("kind")
            if self.kind == NODES and kind not in (PODS.kind, NODES.kind):  # One of the controllers reports it.
                message = f"Podium plays only Stages for the kinds Pod and Node, not for {kind!r}"
                self.event(STAGES, view, "UnsupportedStage", message, warning=True)
            if kind != self.kind.kind:
                continue
            try:
                stage = parse_stage(view.object, template_functions)
                for expression in list_stage_expressions(stage) if stage else ():
                    validate_expression(expression)
                if stage is not None:
                    stages.append(stage)
            except StageError as error:
                self.event(STAGES, view, "InvalidStage", str(error), warning=True)
        self._lifecycle = StageLifecycle(stages, self.kind.kind) if stages else None
        self._pending_stages.clear()
        self._failed_stages.clear()
        self.on_stages_changed(self._lifecycle)
        for view in self.cache(self.kind).list():
            self.queue.add(view.key, ())

    async def _apply_stage(self, key: str, view: View, stage: Stage) -> Outcome:
        """Perform the steps in order. A refused one ends the Stage."""
        obj = view.object
        for step in stage.steps:
            if isinstance(step, EventStep):
                self.recorder.event(
                    build_involved_object(self.kind, view), step.type or "Normal", step.reason, step.message
                )
                continue
            self._current_view = view
            try:
                request = steps.build_step_request(self.kind, view, obj, step)
            except StageError as error:
                self.event(self.kind, view, "StageFailed", f"{stage.name}: {error}", warning=True)
                return DONE
            if request is None:
                continue
            failures = list_failed_writes(await self._send_step_request(key, request))
            if failures:
                _, reason, message = failures[0]
                return DONE if reason in NON_RETRIED_REASONS else retry(f"{stage.name}: {message}")
        return DONE

    def _get_current_node_name(self) -> str:
        """The node of the object that changes."""
        view = self._current_view
        if view is None:
            return ""
        return view.name if self.kind == NODES else view.spec.get("nodeName", "")

    async def _send_step_request(self, key: str, request: Any) -> list[Response]:
        target = request.target
        if target.resource == self.kind.resource:
            return await self.write(key, self.kind, [request])
        return await self.client.batch([request])


class PodStageController(StageController, kind=PODS):
    """Only pods on a node follow Stages."""

    def is_eligible(self, view: View) -> bool:
        return bool(view.spec.get("nodeName"))

    def on_stage_selected(self, view: View) -> None:
        self._claims.uids.add(view.uid)

    def on_stages_changed(self, lifecycle: StageLifecycle | None) -> None:
        self._claims.pods = lifecycle
        self._claims.has_loaded.set()
        self._claims.uids &= {view.uid for view in self.cache(PODS).list()}

    async def on_no_stage_selected(self, key: str, view: View) -> Outcome:
        """Completes the deletion of a pod that follows Stages, because its kubelet no longer manages it."""
        if view.deleting and view.uid in self._claims.uids:
            await self.write(key, PODS, [delete(PODS, view.name, view.namespace, uid=view.uid, grace_seconds=0)])
        return DONE


class NodeStageController(StageController, kind=NODES):
    def get_selectable_object(self, view: View) -> Object:
        """KWOK gives its nodes the phase ``Running``, and its Stages select by that. A kubelet sets no phase."""
        runtime = str((view.status.get("nodeInfo") or {}).get("containerRuntimeVersion"))
        if not runtime.startswith("simulated:"):
            return view.object
        return view.object | {"status": {"phase": "Running", **view.status}}

    def on_stage_selected(self, view: View) -> None:
        self._claims.nodes.add(view.name)


def _shared_key_for_stage_change(old: View | None, new: View | None) -> Iterable[str]:
    return (ANY_STAGE_KEY,)
