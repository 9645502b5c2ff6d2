"""Creates the actor that answers for the kubelet of another machine."""

from __future__ import annotations

from datetime import UTC, datetime

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.certs import Pair, make_client
from orchestrator.apiserver.kubelets.paths import API_SERVER
from orchestrator.apiserver.rbac import SUPERUSERS
from orchestrator.client.cache import Cache
from orchestrator.kubelet.remote.door import KubeletDoor
from orchestrator.kubelet.remote.kubelet import RemoteKubelet


def remote_kubelet(name: str, nodes: Cache, authority: Pair) -> RemoteKubelet:
    """Create the proxy actor for the kubelet of the node ``name``, whose Node object is in ``nodes``.

    ``authority`` signs the client certificate that the API server presents for each connection.
    """

    def find() -> Object | None:
        view = nodes.get_key(name)
        return None if view is None else view.object

    def make_pair() -> tuple[bytes, bytes]:
        made = make_client(authority, datetime.now(UTC), API_SERVER.user, (SUPERUSERS,))
        return made.certificate, made.key

    return RemoteKubelet(KubeletDoor(name, find, make_pair))
