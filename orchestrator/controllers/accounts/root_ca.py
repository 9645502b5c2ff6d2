"""Root CA: every namespace has the ConfigMap ``kube-root-ca.crt`` with the certificate of the cluster's authority."""

from collections.abc import Iterable
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import CONFIGMAPS, NAMESPACES
from orchestrator.client.protocol import Request, ResponseDetail
from orchestrator.client.requests import create, patch
from orchestrator.client.view import View
from orchestrator.controllers.accounts.key_publisher import KeyPublisher
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, retry

CONFIGMAP_NAME = "kube-root-ca.crt"
DESCRIPTION_ANNOTATION = "kubernetes.io/description"
DESCRIPTION_TEXT = "The certificate authority of this cluster's API server as pods reach it (kubernetes.default.svc)."


def plan_configmap_write(namespace: str, existing: View | None, certificate: str) -> Request | None:
    """Return the write that creates or corrects the CA ConfigMap, or None if ``existing`` is correct. Pure."""
    data = {"ca.crt": certificate}
    if existing is None:
        metadata: Object = {
            "name": CONFIGMAP_NAME,
            "namespace": namespace,
            "annotations": {DESCRIPTION_ANNOTATION: DESCRIPTION_TEXT},
        }
        config_map = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}
        return create(CONFIGMAPS, config_map, want=ResponseDetail.REVISION)
    if existing.rest.get("data") == data:
        return None
    stale: dict[str, Any] = {name: None for name in existing.rest.get("data") or {} if name not in data}
    return patch(CONFIGMAPS, CONFIGMAP_NAME, namespace, {"data": {**stale, **data}}, want=ResponseDetail.REVISION)


class RootCaPublisher(KeyPublisher, kind=NAMESPACES):
    """Publishes ``certificate`` (PEM) in every namespace."""

    def watches(self) -> list[WatchedKind]:
        return [WatchedKind(NAMESPACES, own_keys), WatchedKind(CONFIGMAPS, self._keys_for_configmap)]

    def _keys_for_configmap(self, old: View | None, new: View | None) -> Iterable[str]:
        view = new or old
        return (view.namespace,) if view is not None and view.name == CONFIGMAP_NAME else ()

    async def reconcile(self, key: str) -> Outcome:
        namespace = self.cache(NAMESPACES).get_key(key)
        if namespace is None or namespace.deleting or not self.signing_keys.certificate:
            return DONE
        request = plan_configmap_write(
            key, self.cache(CONFIGMAPS).get(key, CONFIGMAP_NAME), self.signing_keys.certificate
        )
        if request is None:
            return DONE
        failures = list_failed_writes(await self.write(key, CONFIGMAPS, [request]))
        persistent = [message for _, reason, message in failures if reason not in ("AlreadyExists", "NotFound")]
        return retry(persistent[0]) if persistent else DONE
