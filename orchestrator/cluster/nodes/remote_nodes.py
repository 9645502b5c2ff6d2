"""Creates the actor that represents the kubelet of another machine."""

from __future__ import annotations

from datetime import UTC, datetime

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.authorization.rbac import SUPERUSERS
from orchestrator.apiserver.kubelets.paths import API_SERVER
from orchestrator.client.cache import Cache
from orchestrator.kubelet.remote.client import KubeletClient
from orchestrator.kubelet.remote.kubelet import RemoteKubelet
from orchestrator.pki.certificates import CertKeyPair, make_client_cert


def create_remote_kubelet(name: str, nodes: Cache, authority: CertKeyPair) -> RemoteKubelet:
    """Create the proxy actor for the kubelet of the node ``name``, whose Node object is in ``nodes``.

    ``authority`` signs the client certificate that the API server presents for each connection.
    """

    def get_node_object() -> Object | None:
        view = nodes.get_key(name)
        return None if view is None else view.object

    def issue_client_certificate() -> tuple[bytes, bytes]:
        pair = make_client_cert(authority, datetime.now(UTC), API_SERVER.user, (SUPERUSERS,))
        return pair.certificate, pair.key

    return RemoteKubelet(KubeletClient(name, get_node_object, issue_client_certificate))
