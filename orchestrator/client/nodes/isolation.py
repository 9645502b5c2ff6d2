"""What a kubelet asks of the network before it starts the containers of a pod."""

from __future__ import annotations

from actors import Ask


class IsolatePod(Ask[None], wire_name="orchestrator.client.isolation.Isolate"):
    """Apply the NetworkPolicies to a pod whose address the API server does not know yet. Replies once they apply."""

    namespace: str
    name: str
    labels: dict[str, str]
    addresses: tuple[str, ...]
