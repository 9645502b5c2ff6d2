"""The operator of ``cases.py``."""

import kopf


@kopf.timer("apps", "v1", "deployments", interval=60, initial_delay=60)
async def mark(patch, **_):
    patch.metadata.labels["seen"] = "yes"
