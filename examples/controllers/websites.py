"""A controller that follows references: a Site names a Secret, and selects the ConfigMaps that hold its pages."""

from collections.abc import Iterator
from datetime import datetime

from podium import Action, Controller, Observed, Reference, SetCondition, SetStatus, View

DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: sites.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: sites, kind: Site}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
"""


class Sites(Controller, kind="sites.example.com/v1"):
    login = Reference("secrets", name=lambda site: site.spec.get("secretName"))
    pages = Reference("configmaps", selector=lambda site: site.spec.get("pages"))

    def plan(self, obj: View, observed: Observed, now: datetime) -> Iterator[Action]:
        yield SetStatus({"pages": [page.name for page in self.pages.list(observed)]})
        if self.login.get(observed) is None:
            yield SetCondition("Ready", False, "SecretMissing")
        else:
            yield SetCondition("Ready", True, "SecretFound")


class ShopSites(Sites, namespace="shop", labels={"secrets": "example.com/login"}):
    """Reconciles the Sites of one namespace, and needs only a Role there."""
