"""Removes the containers and volumes of pods that neither the API server nor a manifest has."""

from collections.abc import Callable, Container, Mapping

from actors import Context
from actors.log import Log
from orchestrator.client.boundary import log_contained_exception
from orchestrator.kubelet.garbage.cleanup import POD_REMOVAL
from orchestrator.kubelet.messages import FindOrphans, PodChanged
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.volumes.volume_manager import LocalVolumeManager, VolumeManager

SEARCH_DELAY_SECONDS = 10.0

log = Log(name="orchestrator.kubelet")


class OrphanRemover:
    """Removes the orphans of one node. A pod of ``pod_states`` is no orphan until the kubelet has finished with it.

    A pod can come back during its removal, as after a restore. The kubelet must not sync a pod of ``removing``, and
    gets ``PodChanged`` when the removal has ended.
    """

    __slots__ = ("_context", "_is_search_due", "_node_name", "_pod_states", "_runtime", "_volume_manager", "removing")

    def __init__(
        self,
        context: Context,
        node_name: str,
        runtime: Runtime,
        volume_manager: VolumeManager,
        pod_states: Mapping[str, PodState],
    ) -> None:
        self._context = context
        self._node_name = node_name
        self._runtime = runtime
        self._volume_manager = volume_manager
        self._pod_states = pod_states
        self._is_search_due = False
        self.removing: set[str] = set()

    def schedule_search(self) -> None:
        if not self._is_search_due:
            self._is_search_due = True
            self._context.send_after(SEARCH_DELAY_SECONDS, FindOrphans())

    async def run_scheduled_search(self) -> None:
        self._is_search_due = False
        await self.search(())

    async def search(self, listed_uids: Container[str]) -> None:
        """Remove the unknown pods that are not listed. After a failure, another search follows."""
        try:
            await self.remove_orphans(lambda uid: uid not in listed_uids)
        except RuntimeFailure as failure:
            log.warning("orphans were not removed", node=self._node_name, reason=failure.message)
            POD_REMOVAL.report_failure(failure.message, subject=self._node_name)
            self.schedule_search()
        else:
            POD_REMOVAL.report_success(subject=self._node_name)

    async def remove_orphans(self, is_orphan: Callable[[str], bool]) -> None:
        """Remove the unknown pods that ``is_orphan`` selects by UID. Raises ``RuntimeFailure``."""
        errors: list[str] = []
        for runtime_pod in await self._runtime.pods():
            if is_orphan(runtime_pod.uid) and await self._remove_if_unknown(runtime_pod.uid, errors):
                log.info("orphan removed", pod=f"{runtime_pod.namespace}/{runtime_pod.name}", uid=runtime_pod.uid)
        if isinstance(self._volume_manager, LocalVolumeManager):
            # A pod has volumes before it has a sandbox, and still has them after its sandbox was removed.
            for uid in filter(is_orphan, await self._volume_manager.list_pod_uids()):
                await self._remove_if_unknown(uid, errors)
        if errors:
            raise RuntimeFailure("OrphanRemains", errors[0])

    async def _remove_if_unknown(self, uid: str, errors: list[str]) -> bool:
        """A failure is added to ``errors``, so that the other orphans are still removed."""
        if self._is_known(uid) or uid in self.removing:
            return False
        self.removing.add(uid)
        try:
            await self._runtime.remove_pod(uid)
            if not self._is_known(uid):
                await self._volume_manager.remove_volumes(uid)
        except RuntimeFailure as failure:
            errors.append(failure.message)
            return False
        except Exception as error:
            errors.append(f"pod {uid}: {log_contained_exception(f'the deleted pod {uid}', error)}")
            return False
        finally:
            self.removing.remove(uid)
            if self._is_known(uid):
                self._context.ref.tell_nowait(PodChanged(uid))
        return True

    def _is_known(self, uid: str) -> bool:
        return uid in self._pod_states and not self._pod_states[uid].finished
