"""TTL after finished: deletes a finished Job and its pods after ``ttlSecondsAfterFinished``."""

from collections.abc import Callable, Iterable

from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.kinds import JOBS
from orchestrator.client.requests import delete
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome, requeue_after


def compute_expiry_time(job: View, correct_timestamp: Callable[[float], float] = float) -> float | None:
    """When to delete the Job; None if it has no TTL or has not finished."""
    seconds = job.spec.get("ttlSecondsAfterFinished")
    if seconds is None or job.deleting:
        return None
    for condition in job.status.get("conditions") or ():
        if condition.get("type") in ("Complete", "Failed") and condition.get("status") == "True":
            finished_at = condition.get("lastTransitionTime")
            return correct_timestamp(parse_time(finished_at)) + float(seconds) if finished_at else None
    return None


def keys_if_has_ttl(old: View | None, new: View | None) -> Iterable[str]:
    """Only Jobs with a TTL trigger a reconcile."""
    job = new or old
    return (job.key,) if job is not None and job.spec.get("ttlSecondsAfterFinished") is not None else ()


class TtlAfterFinishedController(Controller, kind=JOBS):
    """Deletes finished Jobs whose TTL has expired."""

    def watches(self) -> list[WatchedKind]:
        return [WatchedKind(JOBS, keys_if_has_ttl)]

    async def reconcile(self, key: str) -> Outcome:
        job = self.cache(JOBS).get_key(key)
        expires_at = compute_expiry_time(job, self.correct_timestamp) if job is not None else None
        if job is None or expires_at is None:
            self.queue.cancel_delay(key)
            return DONE
        if expires_at > self.now():
            return requeue_after(expires_at - self.now())
        request = delete(JOBS, job.name, job.namespace, uid=job.uid, revision=job.revision, propagation="Foreground")
        return await self._write_or_retry(key, JOBS, request)
