"""The few fields of a status that a survey reads of every pod. They are decoded together, and once for each view."""

import msgspec

from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import ContainerStatus


class PodSummary(msgspec.Struct, frozen=True, gc=False):
    phase: str = ""
    podIP: str = ""
    containerStatuses: tuple[ContainerStatus, ...] = ()
    initContainerStatuses: tuple[ContainerStatus, ...] = ()

    @property
    def is_finished(self) -> bool:
        return self.phase in ("Succeeded", "Failed")

    @property
    def has_restarted(self) -> bool:
        return any(status.restartCount for status in self.containerStatuses + self.initContainerStatuses)


_DECODER = msgspec.msgpack.Decoder(PodSummary)


def summarize_pod(pod: View) -> PodSummary:
    return pod.memoize(_decode_summary)


def _decode_summary(pod: View) -> PodSummary:
    return _DECODER.decode(pod.encoded.status) if pod.encoded.status else PodSummary()
