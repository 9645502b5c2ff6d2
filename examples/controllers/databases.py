"""A Database is a StatefulSet and a Service. Before it is deleted, a backup Job has to succeed."""

from datetime import datetime, timedelta
from typing import Any

from podium import Actions, Apply, Controller, Emit, Observed, RequeueAfter, SetStatus, View

DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: databases.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: databases, singular: database, kind: Database, shortNames: [db]}
  versions:
  - name: v1
    served: true
    storage: true
    subresources:
      status: {}
      scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.ready}
    additionalPrinterColumns:
    - {name: Ready, type: integer, jsonPath: .status.ready}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            x-kubernetes-validations:
            - {rule: "self.replicas % 2 == 1", message: "a quorum needs an odd number of replicas"}
            properties:
              replicas: {type: integer, minimum: 1, default: 3}
          status:
            type: object
            properties: {ready: {type: integer}}
"""


class Databases(Controller, kind="databases.example.com/v1"):
    """Every Database runs, and is backed up before it is deleted."""

    owns = ("statefulsets.apps", "services", "jobs.batch")
    finalizer = "example.com/backup"

    def plan(self, obj: View, observed: Observed, now: datetime) -> Actions:
        held = observed.get("statefulsets", obj.name)
        ready = held.status.get("readyReplicas", 0) if held is not None else 0
        return (
            Apply(service(obj.name)),
            Apply(stateful_set(obj.name, obj.spec["replicas"])),
            SetStatus({"ready": ready}),
        )

    def cleanup(self, obj: View, observed: Observed, now: datetime) -> Actions:
        job = observed.get("jobs", f"{obj.name}-backup")
        if job is None:
            return (
                Apply(backup(obj.name)),
                Emit("Backup", "making the last backup"),
                RequeueAfter(timedelta(seconds=5)),
            )
        return None if job.status.get("succeeded") else RequeueAfter(timedelta(seconds=5))


def service(name: str) -> dict[str, Any]:
    spec = {"clusterIP": "None", "selector": {"database": name}, "ports": [{"port": 5432}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}


def stateful_set(name: str, replicas: int) -> dict[str, Any]:
    labels = {"database": name}
    container = {"name": "database", "image": "example.com/database:1"}
    return {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": {"name": name},
        "spec": {
            "serviceName": name,
            "replicas": replicas,
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": [container]}},
        },
    }


def backup(name: str) -> dict[str, Any]:
    container = {"name": "backup", "image": "example.com/backup:1"}
    pod = {"restartPolicy": "Never", "containers": [container]}
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": f"{name}-backup"},
        "spec": {"template": {"spec": pod}},
    }
