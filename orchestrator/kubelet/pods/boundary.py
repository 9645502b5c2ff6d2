"""Keeps an exception within the pod that caused it. The steps of the kubelet's work on a pod fail separately.

A pod that could not be read, admitted or checked is *held*: it keeps its containers and volumes, and the kubelet does
nothing for the pod but end it. After a failed sync, the pod is still observed and probed, but its actions wait.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping

from actors import Context
from orchestrator.client.boundary import Guard, ObjectBoundary
from orchestrator.client.recorder import EventRecorder, InvolvedObject
from orchestrator.kubelet.pods.resize import pod_requests, spec_resources
from orchestrator.kubelet.pods.state import PodState

READING, ADMISSION, FIT_CHECK, SYNC = "reading", "admission", "fit check", "sync"


class PodBoundary:
    """The suspended pods of one kubelet, by UID. Each retry of a pod ends with a call of ``request_sync``."""

    __slots__ = ("_context", "_objects", "_pod_states", "_request_sync", "_retries", "suspended")

    def __init__(
        self,
        context: Context,
        recorder: EventRecorder,
        node: str,
        pod_states: Mapping[str, PodState],
        request_sync: Callable[[str], None],
    ) -> None:
        self._context = context
        self._pod_states = pod_states
        self._request_sync = request_sync
        self._objects = ObjectBoundary(context, recorder, f"the kubelet of {node}", self._retry_pod)
        self._retries: dict[str, dict[str, Callable[[], object]]] = {}
        """For each pod, the steps that wait for the next retry, and what repeats each step."""
        self.suspended: Mapping[str, object] = self._objects.suspended

    def guard(self, pod_state: PodState, step: str) -> Guard:
        """A context manager for a step that the kubelet repeats anyway."""
        return self._objects.guard(pod_state.uid, _describe_pod(pod_state), step)

    def report_exception(
        self, pod_state: PodState, step: str, error: Exception, retry: Callable[[], object] = lambda: None
    ) -> None:
        self._objects.report_exception(pod_state.uid, _describe_pod(pod_state), error, step)
        self._retries.setdefault(pod_state.uid, {})[step] = retry

    def report_success(self, pod_state: PodState, step: str) -> None:
        if pod_state.uid in self.suspended:
            self._retries.get(pod_state.uid, {}).pop(step, None)
            self._objects.report_success(pod_state.uid, step)
            if pod_state.uid not in self.suspended:
                self._retries.pop(pod_state.uid, None)

    def forget_pod(self, uid: str) -> None:
        if uid in self.suspended:
            self._objects.forget(uid)
            for retry in self._retries.pop(uid, {}).values():
                if isinstance(retry, _Wakeup):
                    retry()

    def has_failed(self, uid: str, step: str) -> bool:
        return self._objects.has_failed(uid, step)

    def is_held(self, uid: str) -> bool:
        return uid in self.suspended and any(self.has_failed(uid, step) for step in (READING, ADMISSION, FIT_CHECK))

    def is_backing_off(self, uid: str) -> bool:
        """Whether the pod's sync has failed since its last retry or change."""
        return SYNC in self._retries.get(uid, ())

    def end_backoff(self, uid: str) -> None:
        self._retries.get(uid, {}).pop(SYNC, None)

    def evaluate[T](self, pod_state: PodState, step: str, function: Callable[[PodState], T]) -> T | None:
        """The result of a function without side effects; None if the function raises."""
        try:
            result = function(pod_state)
        except Exception as error:
            self.report_exception(pod_state, step, error, lambda: self.evaluate(pod_state, step, function))
            return None
        self.report_success(pod_state, step)
        return result

    def select_measurable(self, pod_states: Iterable[PodState]) -> list[PodState]:
        """The pods whose requests can be computed. A decision about one pod must not fail because of another pod."""
        return [pod_state for pod_state in pod_states if self.evaluate(pod_state, "requests", _compute_requests)]

    async def attempt[T](self, pod_state: PodState, step: str, work: Callable[[PodState], Awaitable[T]]) -> T | None:
        """The result of ``work``; None if it raises. Retries run in the background, and their results are dropped."""

        def retry() -> None:
            self._context.task(self.attempt(pod_state, step, work), f"{step} of {pod_state.title}")

        try:
            result = await work(pod_state)
        except Exception as error:
            self.report_exception(pod_state, step, error, retry)
            return None
        self.report_success(pod_state, step)
        return result

    async def run_with_retries(self, pod_state: PodState, step: str, work: Callable[[], Awaitable[None]]) -> None:
        """Repeat ``work`` at each retry of the pod, until the work succeeds or the pod is gone."""
        try:
            while self._pod_states.get(pod_state.uid) is pod_state:
                try:
                    return await work()
                except Exception as error:
                    self.report_exception(pod_state, step, error, wakeup := _Wakeup())
                await wakeup.wait()
        finally:
            self.report_success(pod_state, step)

    def _retry_pod(self, uid: str) -> None:
        if uid not in self._pod_states:
            self.forget_pod(uid)
            return
        for retry in self._retries.pop(uid, {}).values():
            retry()
        self._request_sync(uid)


class _Wakeup(asyncio.Event):
    """The retry of a step whose task waits for it."""

    def __call__(self) -> None:
        self.set()


def _describe_pod(pod_state: PodState) -> InvolvedObject:
    return InvolvedObject("v1", "Pod", pod_state.namespace, pod_state.name, pod_state.uid, pod_state.revision)


def _compute_requests(pod_state: PodState) -> dict[str, int]:
    spec = pod_state.pod().spec
    resources = spec_resources(spec)
    return pod_requests(
        spec, resources, {"cpu", *(name for size in resources.values() for name in size.requests or ())}
    )
