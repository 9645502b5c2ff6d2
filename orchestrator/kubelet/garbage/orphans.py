"""Removes the containers and volumes of pods that neither the API server nor a manifest has."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from actors.log import Log
from orchestrator.client.boundary import log_contained_exception
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Notify, Runtime
from orchestrator.kubelet.volumes.volume_manager import LocalVolumeManager, VolumeManager

log = Log(name="orchestrator.kubelet")


class OrphanRemover:
    """Removes the orphans of one node. A pod of ``pod_states`` is no orphan until the kubelet has finished with it.

    A pod can come back during its removal, as after a restore. The kubelet must not sync a pod of ``removing``, and
    gets a call of ``request_sync`` when the removal has ended.
    """

    __slots__ = ("_pod_states", "_request_sync", "_runtime", "_volume_manager", "removing")

    def __init__(
        self, runtime: Runtime, volume_manager: VolumeManager, pod_states: Mapping[str, PodState], request_sync: Notify
    ) -> None:
        self._runtime = runtime
        self._volume_manager = volume_manager
        self._pod_states = pod_states
        self._request_sync = request_sync
        self.removing: set[str] = set()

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
                self._request_sync(uid)
        return True

    def _is_known(self, uid: str) -> bool:
        return uid in self._pod_states and not self._pod_states[uid].finished
