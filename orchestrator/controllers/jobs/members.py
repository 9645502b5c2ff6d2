"""The pods of a Job, grouped by state and by completion index. Pure."""

from orchestrator.client.cache import Selector
from orchestrator.client.view import View
from orchestrator.controllers.framework.dependents import Dependents
from orchestrator.controllers.framework.pods import SUCCEEDED, get_pod_info
from orchestrator.controllers.framework.sorted_sets import RangeSet
from orchestrator.controllers.jobs.pod import TRACKING_FINALIZER, get_completion_index, has_pod_ended


class JobMembers(Dependents):
    """The arguments are fields of ``JobInfo``. The groups hold pods by key."""

    def __init__(self, selector: Selector, indexed: bool, only_failed: bool, restarts_in_place: bool) -> None:
        super().__init__(selector)
        self._indexed = indexed
        self._only_failed = only_failed
        self._restarts_in_place = restarts_in_place
        self.live: dict[str, View] = {}
        self.ready: dict[str, View] = {}
        self.terminating: dict[str, View] = {}
        self.countable: dict[str, View] = {}
        """The pods with the finalizer that have ended or are terminating."""
        self.tracked_uids: set[str] = set()
        self.restarts = 0
        """How often the containers of the live pods have restarted in place."""
        self.by_index: dict[int | None, dict[str, View]] = {}
        """The pods of an Indexed Job that have not succeeded."""
        self.held_indexes = RangeSet()
        """The indexes with a pod that must not be replaced yet."""
        self.shared_indexes: set[int] = set()
        """The indexes with several live pods."""

    def list_live_pods(self, index: int | None) -> list[View]:
        return [self.live[key] for key in self.by_index.get(index, ()) if key in self.live]

    def _index_object(self, key: str, old: View | None, new: View | None) -> None:
        is_open = new is not None and not has_pod_ended(new)
        is_live = new is not None and is_open and not new.deleting
        is_tracked = new is not None and TRACKING_FINALIZER in new.meta.finalizers
        if old is not None:
            self.tracked_uids -= {old.meta.uid}
            self.restarts -= _count_restarts(old) if self._restarts_in_place and key in self.live else 0
        if new is not None:
            self.tracked_uids |= {new.meta.uid} if is_tracked else set()
            self.restarts += _count_restarts(new) if self._restarts_in_place and is_live else 0
        for group, is_member in (
            (self.live, is_live),
            (self.ready, new is not None and is_live and get_pod_info(new).ready),
            (self.terminating, is_open and not is_live),
            (self.countable, is_tracked and not is_live),
        ):
            if new is not None and is_member:
                group[key] = new
            elif key in group:
                del group[key]
        if self._indexed and old is not None:
            self._update_index(get_completion_index(old), key, None)
        if self._indexed and new is not None and get_pod_info(new).phase != SUCCEEDED:
            self._update_index(get_completion_index(new), key, new)

    def _update_index(self, index: int | None, key: str, pod: View | None) -> None:
        pods = self.by_index.setdefault(index, {})
        if pod is None:
            pods.pop(key, None)
        else:
            pods[key] = pod
        if not pods:
            del self.by_index[index]
        if index is None:
            return
        live_count = len(self.list_live_pods(index))
        if live_count or (self._only_failed and any(other in self.terminating for other in pods)):
            self.held_indexes.add(index)
        else:
            self.held_indexes.discard(index)
        if live_count > 1:
            self.shared_indexes.add(index)
        else:
            self.shared_indexes.discard(index)


def fingerprint_job_pod(pod: View) -> tuple[object, ...]:
    """The fields of a pod whose change can alter the plan or status of its Job. Any detail of a pod's end can."""
    pod_info = get_pod_info(pod)
    if pod_info.finished or pod.deleting:
        return pod.meta, pod.encoded.status
    return pod.meta, pod_info.ready, _count_restarts(pod)


def _count_restarts(pod: View) -> int:
    status = pod.status
    if status.get("phase") not in ("Running", "Pending"):
        return 0
    containers = [*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())]
    return sum(container.get("restartCount", 0) for container in containers)
