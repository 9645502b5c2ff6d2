"""Which pods and nodes follow Stages. The controllers write it, and the kubelets of the same process read it."""

import asyncio
from typing import TYPE_CHECKING

from orchestrator.apimachinery.encoded import decode_parts

if TYPE_CHECKING:
    from orchestrator.controllers.stages.lifecycle import StageLifecycle


class StageClaims:
    """The pods and nodes that follow Stages. Once a Stage has selected a pod, the kubelet permanently stops managing
    that pod."""

    def __init__(self) -> None:
        self.pods: StageLifecycle | None = None
        """The Stages for pods; None: there are none."""
        self.has_loaded = asyncio.Event()
        """Set once ``pods`` reflects the stored Stages."""
        self.uids: set[str] = set()
        """The pods that follow Stages."""
        self.nodes: set[str] = set()
        """The nodes whose status Stages have changed."""

    def try_claim_pod(self, uid: str, parts: tuple[bytes, bytes, bytes]) -> bool:
        """Whether the pod follows Stages from now on."""
        if self.pods is None:
            return False
        if uid not in self.uids and self.pods.has_matching_stage(decode_parts(*parts, 0)):
            self.uids.add(uid)
        return uid in self.uids
