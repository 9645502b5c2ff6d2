"""Every HostedDatabase is a database in a cloud, with a Secret that has its address and password.

``python hosted.py FOLDER`` runs the operator against the cluster of your kubeconfig, with the fake cloud in FOLDER.
"""

import asyncio
import sys
from datetime import datetime, timedelta
from pathlib import Path

from cloud import Cloud

from podium import Actions, Apply, Controller, Observed, RequeueAfter, SetCondition, View, run_controllers


class HostedDatabases(Controller, kind="hosteddatabases.example.com/v1", namespace="default"):
    owns = ("secrets",)
    finalizer = "example.com/hosted-database"
    timeout_seconds = 30

    def __init__(self, cloud: Cloud) -> None:
        self.cloud = cloud

    async def plan(self, obj: View, observed: Observed, now: datetime) -> Actions:
        instance = await self.cloud.find(obj.uid)  # With the uid as its key, a repeated plan creates no second one.
        if instance is None or instance.gigabytes != obj.spec["gigabytes"]:
            instance = await self.cloud.put(obj.uid, obj.spec["gigabytes"])
        login = {"host": instance.host, "password": instance.password}
        return (
            Apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": obj.name}, "stringData": login}),
            SetCondition("Ready", True, "Provisioned"),
            RequeueAfter(timedelta(minutes=10)),  # The cloud reports no changes.
        )

    async def cleanup(self, obj: View, observed: Observed, now: datetime) -> None:
        await self.cloud.delete(obj.uid)


if __name__ == "__main__":
    asyncio.run(run_controllers(HostedDatabases, cloud=Cloud(Path(sys.argv[1]))))
