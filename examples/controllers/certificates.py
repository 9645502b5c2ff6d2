"""Every Certificate has a Secret that is valid for another week.

Runs in the daemon by an entry point, outside with ``podium controller certificates:Certificates``, and in a test.
"""

from datetime import datetime, timedelta
from typing import Any

from podium import Actions, Apply, Controller, Observed, RequeueAt, SetCondition, View

LASTS = timedelta(days=67)
LEFT = timedelta(days=7)

DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: certificates.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: certificates, singular: certificate, kind: Certificate}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    additionalPrinterColumns:
    - {name: Host, type: string, jsonPath: .spec.host}
    - {name: Valid, type: string, jsonPath: '.status.conditions[?(@.type=="Valid")].status'}
    schema:
      openAPIV3Schema:
        type: object
        required: [spec]
        properties:
          spec:
            type: object
            required: [host]
            properties:
              host: {type: string, minLength: 1}
          status:
            type: object
            properties:
              conditions:
                type: array
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys: [type]
                items:
                  type: object
                  required: [type]
                  x-kubernetes-preserve-unknown-fields: true
                  properties: {type: {type: string}}
"""


class Certificates(Controller, kind="certificates.example.com/v1"):
    """Every Certificate has a Secret that is valid for another week."""

    owns = ("secrets",)

    def plan(self, obj: View, observed: Observed, now: datetime) -> Actions:
        secret = observed.get("secrets", obj.name)
        expires = now + LASTS if secret is None or expiry(secret) <= now + LEFT else expiry(secret)
        return Apply(secret_for(obj, expires)), SetCondition("Valid", True, "Issued"), RequeueAt(expires - LEFT)


def expiry(secret: View) -> datetime:
    return datetime.fromisoformat(secret.annotations["example.com/expires"])


def secret_for(certificate: View, expires: datetime) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": certificate.name, "annotations": {"example.com/expires": expires.isoformat()}},
        "stringData": {"host": certificate.spec["host"]},
    }
