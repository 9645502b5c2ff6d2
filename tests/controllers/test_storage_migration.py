"""A StorageVersionMigration stores all objects of a resource in its storage version."""

from typing import Any

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, STORAGEVERSIONMIGRATIONS, Kind
from orchestrator.store.protocol import Range
from tests.controllers.control_plane import ControlPlaneHarness, start_control_plane

CONTROLLERS = ("customresourcedefinition", "storage-version-migrator")
MUGS = {version: Kind("example.com", version, "mugs", "Mug") for version in ("v1", "v2")}


def definition(stored: str) -> dict[str, Any]:
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [{"name": name, "served": True, "storage": name == stored, "schema": schema} for name in MUGS]
    names = {"plural": "mugs", "singular": "mug", "kind": "Mug", "listKind": "MugList"}
    spec = {"group": "example.com", "scope": "Namespaced", "names": names, "versions": versions}
    return {"metadata": {"name": "mugs.example.com"}, "spec": spec}


def migration(name: str, resource: str = "mugs", group: str = "example.com") -> dict[str, Any]:
    return {"metadata": {"name": name}, "spec": {"resource": {"group": group, "resource": resource}}}


async def get_migration_conditions(harness: ControlPlaneHarness, name: str) -> dict[str, tuple[str, str]]:
    stored = await harness.client.get(STORAGEVERSIONMIGRATIONS, name)
    return {
        condition["type"]: (condition["status"], condition["reason"])
        for condition in stored["status"].get("conditions") or ()
    }


async def list_stored_versions(harness: ControlPlaneHarness) -> list[str]:
    """Return the version in which each mug is stored."""
    values = (await harness.store.ask(Range("example.com/mugs/"))).values
    return ["v2" if b"example.com/v2" in value.parts[2] else "v1" for value in values]


async def test_objects_are_stored_in_the_new_version() -> None:
    async with start_control_plane(*CONTROLLERS) as harness:
        await harness.client.create(CUSTOMRESOURCEDEFINITIONS, definition("v1"))
        await harness.settle()
        for name in ("a", "b"):
            await harness.client.create(MUGS["v1"], {"metadata": {"name": name, "namespace": "default"}, "size": 1})
        change = {"spec": definition("v2")["spec"]}
        changed = await harness.client.patch(CUSTOMRESOURCEDEFINITIONS, "mugs.example.com", "", change)
        assert changed["status"]["storedVersions"] == ["v1", "v2"]
        assert await list_stored_versions(harness) == ["v1", "v1"]
        for name in ("first", "second"):
            await harness.client.create(STORAGEVERSIONMIGRATIONS, migration(name))
        await harness.settle()
        assert await list_stored_versions(harness) == ["v2", "v2"]
        succeeded = {
            "Running": ("False", "MigrationCompleted"),
            "Succeeded": ("True", "StorageVersionMigrationSucceeded"),
        }
        assert [await get_migration_conditions(harness, name) for name in ("first", "second")] == [succeeded, succeeded]
        status = (await harness.client.get(CUSTOMRESOURCEDEFINITIONS, "mugs.example.com"))["status"]
        assert status["storedVersions"] == ["v2"]
        (migrating,) = [condition for condition in status["conditions"] if condition["type"] == "StorageMigrating"]
        assert (migrating["status"], migrating["reason"]) == ("False", "MigrationSucceeded")


async def test_a_conversion_webhook_that_does_not_answer_is_waited_for() -> None:
    async with start_control_plane(*CONTROLLERS) as harness:
        await harness.client.create(CUSTOMRESOURCEDEFINITIONS, definition("v1"))
        await harness.settle()
        await harness.client.create(MUGS["v1"], {"metadata": {"name": "a", "namespace": "default"}})
        service = {"namespace": "default", "name": "nobody"}
        webhook = {"clientConfig": {"service": service}, "conversionReviewVersions": ["v1"]}
        changed = definition("v2")["spec"] | {"conversion": {"strategy": "Webhook", "webhook": webhook}}
        await harness.client.patch(CUSTOMRESOURCEDEFINITIONS, "mugs.example.com", "", {"spec": changed})
        await harness.client.create(STORAGEVERSIONMIGRATIONS, migration("m"))
        await harness.settle()
        stored = await harness.client.get(STORAGEVERSIONMIGRATIONS, "m")
        (running,) = stored["status"]["conditions"]
        assert (
            'transient error: conversion webhook for example.com/v1, Kind=Mug failed: service "nobody" not found'
            in (running["message"])
        )
        changed["conversion"] = {"strategy": "None", "webhook": None}
        await harness.client.patch(CUSTOMRESOURCEDEFINITIONS, "mugs.example.com", "", {"spec": changed})
        await harness.settle(60)
        assert (await get_migration_conditions(harness, "m"))["Succeeded"] == (
            "True",
            "StorageVersionMigrationSucceeded",
        )
        assert await list_stored_versions(harness) == ["v2"]


async def test_built_in_resources_have_nothing_to_migrate() -> None:
    async with start_control_plane(*CONTROLLERS) as harness:
        await harness.client.create(STORAGEVERSIONMIGRATIONS, migration("maps", "configmaps", ""))
        await harness.settle()
        assert (await get_migration_conditions(harness, "maps"))["Succeeded"] == (
            "True",
            "StorageVersionMigrationSucceeded",
        )


async def test_a_resource_that_nobody_serves_fails_after_a_minute() -> None:
    async with start_control_plane(*CONTROLLERS) as harness:
        await harness.client.create(STORAGEVERSIONMIGRATIONS, migration("none", "cups"))
        await harness.settle()
        assert await get_migration_conditions(harness, "none") == {}
        await harness.settle(60)
        assert await get_migration_conditions(harness, "none") == {"Failed": ("True", "StorageVersionMigrationFailed")}


async def test_the_resource_is_named_and_stays() -> None:
    async with start_control_plane() as harness:
        with pytest.raises(StatusError, match="resource is required to be set"):
            await harness.client.create(STORAGEVERSIONMIGRATIONS, {"metadata": {"name": "x"}, "spec": {"resource": {}}})
        await harness.client.create(STORAGEVERSIONMIGRATIONS, migration("m"))
        with pytest.raises(StatusError, match="field is immutable"):
            await harness.client.patch(STORAGEVERSIONMIGRATIONS, "m", "", {"spec": {"resource": {"resource": "other"}}})
