"""Creates the actor that represents the kubelet of another machine."""

from collections.abc import Callable

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.authorization.rbac import SUPERUSERS
from orchestrator.apiserver.kubelets.paths import API_SERVER
from orchestrator.client.cache import Cache
from orchestrator.kubelet.remote.client import KubeletClient
from orchestrator.kubelet.remote.kubelet import RemoteKubelet
from orchestrator.pki.inspection import CertificateSpec
from orchestrator.pki.keyring import KeyEntry
from orchestrator.pki.tls import TransientCertificate


def create_remote_kubelet(name: str, nodes: Cache, get_authority: Callable[[], KeyEntry]) -> RemoteKubelet:
    """Create the proxy actor for the kubelet of the node ``name``, whose Node object is in ``nodes``.

    ``get_authority`` returns the authority that signs the client certificate of the API server.
    """

    def get_node_object() -> Object | None:
        view = nodes.get_key(name)
        return None if view is None else view.object

    spec = CertificateSpec("kubelet-client", "client", API_SERVER.user, (SUPERUSERS,))
    return RemoteKubelet(KubeletClient(name, get_node_object, TransientCertificate(spec, get_authority).get_pair))
