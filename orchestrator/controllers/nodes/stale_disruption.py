"""Resets the condition DisruptionTarget of a pod whose announced deletion did not happen.

A component can crash between setting the condition and deleting the pod. If the condition stayed, a Job's pod failure
policy would take a later failure of the pod for a disruption.
"""

from collections.abc import Iterable

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.timestamps import parse_time, rfc3339
from orchestrator.client.kinds import PODS
from orchestrator.client.requests import update_status
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome, requeue_after
from orchestrator.controllers.framework.pods import find_pod_condition, is_pod_active
from orchestrator.controllers.nodes.disruption_target import DISRUPTION_TARGET

STALE_SECONDS = 120.0
"""How long a pod that is not being deleted may have the condition."""
_ENCODED_TYPE = DISRUPTION_TARGET.encode()


class StaleDisruptionController(Controller, kind=PODS):
    """Sets a stale DisruptionTarget condition to False."""

    def watches(self) -> list[WatchedKind]:
        return [WatchedKind(PODS, _keys_if_disruption_target)]

    async def reconcile(self, key: str) -> Outcome:
        pod, now = self.cache(PODS).get_key(key), self.now()
        condition = find_pod_condition(pod, DISRUPTION_TARGET) if pod is not None and is_pod_active(pod) else None
        if pod is None or condition is None or condition.status != "True" or condition.reason == "TerminationByKubelet":
            return DONE
        if condition.lastTransitionTime:
            remaining = self.correct_timestamp(parse_time(condition.lastTransitionTime)) + STALE_SECONDS - now
            if remaining > 0:
                return requeue_after(remaining)
        reset = {
            "type": DISRUPTION_TARGET,
            "status": "False",
            "lastTransitionTime": rfc3339(now),
            "observedGeneration": pod.generation,
        }
        status = {**pod.status, "conditions": conditions.put(pod.status["conditions"], reset)}
        return await self._write_or_retry(key, PODS, update_status(PODS, pod, status))


def _keys_if_disruption_target(old: View | None, new: View | None) -> Iterable[str]:
    """This function runs for every change of every pod, so it searches the status without decoding it."""
    return (new.key,) if new is not None and _ENCODED_TYPE in new.encoded.status else ()
