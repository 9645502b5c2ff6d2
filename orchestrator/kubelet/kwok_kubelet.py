"""The kubelet of a simulated node that stops managing the pods and the Node status that KWOK Stages control."""

from collections.abc import Coroutine
from typing import Any, Protocol

from actors import Tell
from orchestrator.client.reflector import ReflectorMessage
from orchestrator.kubelet.kubelet import Kubelet
from orchestrator.kubelet.messages import KubeletRequest, KubeletSignal
from orchestrator.kubelet.pods.pod import decode_uid
from orchestrator.kubelet.pods.state import PodState


class NodeStatusChanged(Tell, wire_name="orchestrator.kubelet.messages.NodeStatusChanged"):
    """The status of the Node has changed. Thousands of simulated nodes cannot afford to poll for that."""


class StageOwnership(Protocol):
    """The pods and nodes that KWOK Stages control."""

    @property
    def pods(self) -> object | None:
        """None if no KWOK Stage controls pods."""

    @property
    def nodes(self) -> set[str]: ...

    def try_claim_pod(self, uid: str, parts: tuple[bytes, bytes, bytes]) -> bool: ...


class KwokAwareKubelet(Kubelet):
    def __init__(self, stages: StageOwnership, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._stages = stages

    def receive(
        self, message: NodeStatusChanged | KubeletRequest | KubeletSignal | ReflectorMessage
    ) -> Coroutine[Any, Any, Any]:
        return self._note_status_change() if isinstance(message, NodeStatusChanged) else super().receive(message)

    async def _note_status_change(self) -> None:
        self._node.may_have_changed = self._config.name not in self._stages.nodes

    def _store_pod(self, metadata: bytes, status: bytes, rest: bytes, revision: int) -> PodState | None:
        if self._stages.pods is None:
            return super()._store_pod(metadata, status, rest, revision)
        uid = decode_uid(metadata)
        if not self._stages.try_claim_pod(uid, (metadata, status, rest)):
            return super()._store_pod(metadata, status, rest, revision)
        pod_state = self._pod_states.get(uid)
        if pod_state is not None:
            pod_state.observed.object_deleted = True  # This stops the pod's containers and the writes of its status.
        return pod_state

    async def _report_node_status(self) -> None:
        if self._config.name not in self._stages.nodes or not self._node.uid:
            await super()._report_node_status()
