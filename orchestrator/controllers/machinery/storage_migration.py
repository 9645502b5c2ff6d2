"""StorageVersionMigrations: writes every object of a resource again, so that it is stored in the current version.

One migration of a resource runs at a time, the oldest first. While that of a custom kind runs, its definition has the
condition ``StorageMigrating``. At the end ``status.storedVersions`` has only the storage version, so that the others
can be removed from the definition.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, ClassVar

from orchestrator.api.storagemigration import FAILED, RUNNING, SUCCEEDED, resource_text
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.client import status_of
from orchestrator.client.definitions import definition_of
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, STORAGEVERSIONMIGRATIONS, Kind
from orchestrator.client.protocol import Options, Want
from orchestrator.client.requests import list_, patch, update_status
from orchestrator.client.served import defined, served
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, requeue_after, retry

PAGE_OBJECTS = 200
"""The page size of a migration: the most objects that are listed and rewritten at once."""
UNKNOWN_SECONDS = 60.0
"""How long a migration waits for its resource to be served."""
AGAIN_SECONDS = 1.0
MIGRATING = "StorageMigrating"
BY_RESOURCE = "migrated-resource"
RUNNING_REASON = "MigrationRunning"
TRANSIENT = "transient error: "
RETRIED = frozenset((408, 429, 500, 503, 504))
"""The HTTP status codes after which the migration is retried later."""


def resources(migration: View) -> Iterable[str]:
    """Index: the migrated resource."""
    return (migration.facts(_resource),)


def _resource(migration: View) -> str:
    return resource_text(migration.rest)


def holds(migration: View, *types: str) -> bool:
    return any(conditions.is_true(migration.status.get("conditions") or (), type) for type in types)


def next_of(migrations: Sequence[View]) -> View | None:
    """Pure: the migration of one resource that may run now."""
    running = [each for each in migrations if holds(each, RUNNING)]
    waiting = [each for each in migrations if not holds(each, SUCCEEDED, FAILED)]
    return min(running or waiting, key=lambda each: (each.meta.creationTimestamp or "", each.name), default=None)


class MigrationFailed(Exception):
    """An object cannot be written. The message says why."""


class Interrupted(Exception):
    """The server is busy, or a webhook does not answer: go on later."""


class StorageMigrations(Controller, kind=STORAGEVERSIONMIGRATIONS):
    workers: ClassVar[int] = 2

    def watches(self) -> list[Watched]:
        return [
            Watched(STORAGEVERSIONMIGRATIONS, self._keys, {BY_RESOURCE: resources}),
            Watched(CUSTOMRESOURCEDEFINITIONS, lambda old, new: ()),
        ]

    def _keys(self, old: View | None, new: View | None) -> Iterable[str]:
        """All migrations of the resource: the next one may start when this one ends."""
        view = new or old
        return () if view is None else dict.fromkeys((view.key, *(each.key for each in self._siblings(view))))

    def _siblings(self, migration: View) -> Sequence[View]:
        return self.cache(STORAGEVERSIONMIGRATIONS).by_index(BY_RESOURCE, migration.facts(_resource))

    async def reconcile(self, key: str) -> Outcome:
        migration = self.cache(STORAGEVERSIONMIGRATIONS).get_key(key)
        if migration is None or next_of(self._siblings(migration)) is not migration:
            return DONE
        definition = self.cache(CUSTOMRESOURCEDEFINITIONS).get_key(migration.facts(_resource))
        if holds(migration, SUCCEEDED, FAILED):
            return await self._finish_migration(key, migration, definition)
        kind = self._kind(migration)
        if kind is None:
            created = parse_time(migration.meta.creationTimestamp or "1970-01-01T00:00:00Z")
            if self.now() - created < UNKNOWN_SECONDS:
                return requeue_after(AGAIN_SECONDS)
            return await self._fail(key, migration, "resource does not exist in discovery")
        if not holds(migration, RUNNING):
            return await self._begin_migration(key, migration, definition)
        try:
            revision, count = await self._migrate(kind)
        except Interrupted as reason:
            return await self._interrupted(key, migration, str(reason))
        except MigrationFailed as reason:
            return await self._fail(key, migration, str(reason))
        text = "The migration is running" + (f", {count} objects verified migrated" if count else "")
        made = self._put(migration, RUNNING, True, RUNNING_REASON, text)
        done = conditions.make(SUCCEEDED, True, "StorageVersionMigrationSucceeded", "Migration completed", self.now())
        return await self._write(
            key, migration, {"conditions": conditions.put(made, done), "resourceVersion": revision}
        )

    def _kind(self, migration: View) -> Kind | None:
        wanted = migration.spec.get("resource") or {}
        name = wanted.get("group") or "", wanted.get("resource")
        kinds = [*served(), *defined(self.cache(CUSTOMRESOURCEDEFINITIONS).list())]
        return next((kind for kind in kinds if (kind.group, kind.resource) == name), None)

    # The steps of a migration

    async def _begin_migration(self, key: str, migration: View, definition: View | None) -> Outcome:
        if definition is not None:
            text = f"Migration {migration.name} is running"
            refused = await self._mark(definition, True, RUNNING_REASON, text, {})
            if refused:
                return retry(refused)
        made = self._put(migration, RUNNING, True, RUNNING_REASON, "The migration is running")
        return await self._write(key, migration, {"conditions": made})

    async def _migrate(self, kind: Kind) -> tuple[str, int]:
        """Write all objects again without a change. Returns the revision of the list, and their number."""
        token, revision, count = "", "", 0
        while True:
            request = list_(kind, "", Options(limit=PAGE_OBJECTS, continue_token=token))
            [listed] = await self.client.batch([request])
            if listed.code >= 400:
                raise Interrupted(str(status_of(listed).get("message")))
            revision = revision or str(listed.revision)
            writes = [_same(kind, item.decode_metadata()) for item in listed.items or ()]
            for response in await self.client.batch(writes) if writes else ():
                if response.code in RETRIED:
                    raise Interrupted(str(status_of(response).get("message")))
                # 404 and 409 mean that another client deleted or rewrote the object.
                if response.code >= 400 and response.code not in (404, 409):
                    raise MigrationFailed(f"migration encountered unhandled error: {status_of(response)['message']}")
            count += len(writes)
            token = listed.continue_token
            if not token:
                return revision, count

    async def _finish_migration(self, key: str, migration: View, definition: View | None) -> Outcome:
        if definition is not None:
            refused = await self._settle(definition, succeeded=holds(migration, SUCCEEDED))
            if refused:
                return retry(refused)
        made = self._put(migration, RUNNING, False, "MigrationCompleted", "Migration completed")
        return await self._write(key, migration, {"conditions": made})

    async def _settle(self, definition: View, *, succeeded: bool) -> str:
        marked = conditions.find(definition.status.get("conditions") or (), MIGRATING) or {}
        if not succeeded:
            return await self._mark(definition, False, "MigrationFailed", "The migration has failed", {})
        text, stored = "The migration has succeeded", {}
        if marked.get("observedGeneration") == definition.generation:
            text += " and the stored versions have been updated"
            stored = {"storedVersions": [each.name for each in definition_of(definition).versions if each.storage]}
        else:
            text += " but the stored versions have not been updated due to a generation mismatch"
        return await self._mark(definition, False, "MigrationSucceeded", text, stored)

    async def _interrupted(self, key: str, migration: View, why: str) -> Outcome:
        """Retries the migration after a transient error.

        The status reports only the first such error, because each status write restarts the migration at once.
        """
        running = conditions.find(migration.status.get("conditions") or (), RUNNING) or {}
        if TRANSIENT not in running.get("message", ""):
            made = self._put(migration, RUNNING, True, RUNNING_REASON, f"The migration is running; {TRANSIENT}{why}")
            await self._write(key, migration, {"conditions": made})
        return retry(why)

    async def _fail(self, key: str, migration: View, why: str) -> Outcome:
        made = self._put(migration, FAILED, True, "StorageVersionMigrationFailed", why)
        return await self._write(key, migration, {"conditions": made})

    # Statuses

    def _put(self, migration: View, type: str, status: bool, reason: str, text: str) -> list[Object]:
        held = migration.status.get("conditions") or ()
        return conditions.put(held, conditions.make(type, status, reason, text, self.now()))

    async def _write(self, key: str, migration: View, changes: Object) -> Outcome:
        made = {**migration.status, **changes}
        if made == migration.status:
            return DONE
        refused = refusals(
            await self.write(key, STORAGEVERSIONMIGRATIONS, [update_status(STORAGEVERSIONMIGRATIONS, migration, made)])
        )
        return retry(refused[0][2]) if refused and refused[0][1] != "NotFound" else DONE

    async def _mark(self, definition: View, status: bool, reason: str, text: str, more: Any) -> str:
        """Sets the CRD's ``StorageMigrating`` condition. Returns an error message, or "" on success."""
        condition = conditions.make(MIGRATING, status, reason, text, self.now())
        condition["observedGeneration"] = definition.generation
        held = conditions.put(definition.status.get("conditions") or (), condition)
        made = {**definition.status, **more, "conditions": held}
        refused = refusals(await self.client.batch([update_status(CUSTOMRESOURCEDEFINITIONS, definition, made)]))
        return refused[0][2] if refused and refused[0][1] != "NotFound" else ""


def _same(kind: Kind, metadata: Object) -> Any:
    """A patch that changes nothing, and applies only if the object's uid and revision are unchanged."""
    change = {"metadata": {"uid": metadata["uid"], "resourceVersion": metadata["resourceVersion"]}}
    return patch(kind, metadata["name"], metadata.get("namespace", ""), change, want=Want.REVISION)
