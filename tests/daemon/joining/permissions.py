"""Grants the permissions that a joining node needs."""

from orchestrator.cli.joining_roles import build_joining_rbac_objects
from orchestrator.client.kinds import Kind
from tests.controllers.control_plane import ControlPlaneHarness


async def grant_joining_permissions(harness: ControlPlaneHarness, *, approved: bool = True) -> None:
    for path, obj in build_joining_rbac_objects():
        if obj["metadata"]["name"] == "podium:joining-nodes-approved" and not approved:
            continue
        await harness.client.create(
            Kind("rbac.authorization.k8s.io", "v1", path.rpartition("/")[2], obj["kind"], False), obj
        )
