"""What a kubelet keeps of a pod whose object it could not read: enough to leave the pod alone and to delete it."""

from typing import NamedTuple

from orchestrator.apimachinery.encoded import decode_part, encode_part
from orchestrator.kubelet.pods.state import PodState

IDENTIFYING_FIELDS = ("name", "namespace", "uid", "deletionTimestamp", "deletionGracePeriodSeconds")
EMPTY_STATUS = encode_part({})
EMPTY_SPEC = encode_part({"spec": {"containers": []}})


class UnreadPod(NamedTuple):
    """The newest revision of the object, which each retry reads again."""

    metadata: bytes
    status: bytes
    rest: bytes
    revision: int

    def create_placeholder(self, now: float) -> PodState:
        return PodState(self._reduce_metadata(), EMPTY_STATUS, EMPTY_SPEC, self.revision, now)

    def apply_metadata(self, pod_state: PodState, readable_status: bytes, readable_rest: bytes) -> None:
        """Let a known pod notice its deletion, with the status and spec that were read last."""
        pod_state.set_object(self._reduce_metadata(), readable_status, readable_rest, self.revision)

    def _reduce_metadata(self) -> bytes:
        metadata = decode_part(self.metadata)
        return encode_part({name: metadata[name] for name in IDENTIFYING_FIELDS if name in metadata})
