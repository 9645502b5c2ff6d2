"""The kubelet of a simulated node that stops managing the pods and the Node status that KWOK Stages control."""

from __future__ import annotations

from typing import Any, Protocol

from orchestrator.kubelet.kubelet import Kubelet
from orchestrator.kubelet.pod import decode_uid
from orchestrator.kubelet.record import Record


class Claims(Protocol):
    """What follows Stages."""

    @property
    def pods(self) -> object | None:
        """None if no KWOK Stage controls pods."""

    @property
    def nodes(self) -> set[str]: ...

    def takes(self, uid: str, parts: tuple[bytes, bytes, bytes]) -> bool: ...


class YieldingKubelet(Kubelet):
    def __init__(self, claims: Claims, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._claims = claims

    def _put(self, metadata: bytes, status: bytes, rest: bytes, revision: int) -> Record | None:
        if self._claims.pods is None:
            return super()._put(metadata, status, rest, revision)
        uid = decode_uid(metadata)
        if not self._claims.takes(uid, (metadata, status, rest)):
            return super()._put(metadata, status, rest, revision)
        record = self._records.get(uid)
        if record is not None:
            record.observed.gone = True  # This stops the pod's containers and the writes of its status.
        return record

    async def _report(self) -> None:
        if self._config.name not in self._claims.nodes or not self._node.uid:
            await super()._report()
