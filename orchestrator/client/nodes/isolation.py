"""What a kubelet asks of the network before it starts the containers of a pod."""

from actors import Ask


class IsolatePod(Ask[str | None], wire_name="orchestrator.client.isolation.Isolate"):
    """Apply the NetworkPolicies to a pod whose address the API server does not know yet.

    Replies once they apply, or with the reason for which the pod's containers must wait.
    """

    namespace: str
    name: str
    labels: dict[str, str]
    addresses: tuple[str, ...]
    uid: str = ""
    hardware_address: str = ""
    is_static: bool = False
