"""Keeps an exception within the object that caused it.

The engine keeps the last state that it could read of an object. A pending pod whose scheduling has raised leaves the
queue until its retry.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from actors import Context
from orchestrator.client.boundary import ObjectBoundary
from orchestrator.client.kinds import PODS, Kind
from orchestrator.client.recorder import EventRecorder, InvolvedObject, build_involved_object
from orchestrator.client.view import View

if TYPE_CHECKING:
    from orchestrator.scheduler.engine import SchedulingEngine

READING, SCHEDULING = "reading", "scheduling"


class SchedulerBoundary:
    """The suspended objects of a scheduler. ``mark_changed`` gets the label of a kind and the key of an object."""

    def __init__(self, context: Context, recorder: EventRecorder, mark_changed: Callable[[str, str], None]) -> None:
        self._objects = ObjectBoundary(context, recorder, "the scheduler", lambda key: mark_changed(*key.split(" ", 1)))
        self.suspended = self._objects.suspended

    def report_reading_exception(self, kind: Kind, key: str, view: View | None, error: Exception) -> None:
        """A deleted object cannot be suspended. Its exception restarts the scheduler, which then lacks the object."""
        if view is None:
            raise error
        self._objects.report_exception(f"{kind.label} {key}", build_involved_object(kind, view), error, READING)

    def report_reading_success(self, kind: Kind, key: str, view: View | None) -> None:
        if view is None:
            self._objects.forget(f"{kind.label} {key}")
        else:
            self._objects.report_success(f"{kind.label} {key}", READING)

    def report_scheduling_exception(self, pod: InvolvedObject, error: Exception) -> None:
        self._objects.report_exception(f"{PODS.label} {pod.namespace}/{pod.name}", pod, error, SCHEDULING)

    def resume_scheduled_pods(self, engine: SchedulingEngine) -> None:
        for key in list(self.suspended):
            label, _, pod_key = key.partition(" ")
            if label == PODS.label and not engine.is_undecided(pod_key):
                self._objects.report_success(key, SCHEDULING)
