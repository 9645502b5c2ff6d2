"""StorageVersionMigrations: writes every object of a resource again, so that it is stored in the current version.

One migration of a resource runs at a time, the oldest first. While that of a custom kind runs, its definition has the
condition ``StorageMigrating``. At the end ``status.storedVersions`` has only the storage version, so that the others
can be removed from the definition.
"""

from collections.abc import Iterable, Sequence
from typing import Any, ClassVar

from orchestrator.api.groups.storagemigration import FAILED, RUNNING, SUCCEEDED, format_migrated_resource
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.client import decode_status
from orchestrator.client.definitions import get_definition_summary
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, STORAGEVERSIONMIGRATIONS, Kind
from orchestrator.client.protocol import Options, ResponseDetail
from orchestrator.client.requests import list_, patch, update_status
from orchestrator.client.served_kinds import list_built_in_kinds, list_custom_kinds
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry

PAGE_OBJECTS = 200
"""The page size of a migration: the most objects that are listed and rewritten at once."""
DISCOVERY_WAIT_SECONDS = 60.0
"""How long a migration waits for its resource to be served."""
RECHECK_SECONDS = 1.0
MIGRATING = "StorageMigrating"
BY_RESOURCE = "migrated-resource"
RUNNING_REASON = "MigrationRunning"
TRANSIENT_PREFIX = "transient error: "
RETRYABLE_CODES = frozenset((408, 429, 500, 503, 504))
"""The HTTP status codes after which the migration is retried later."""


def index_by_resource(migration: View) -> Iterable[str]:
    """Index: the resource of each migration that runs or waits."""
    if has_any_condition(migration, SUCCEEDED, FAILED) and not has_any_condition(migration, RUNNING):
        return ()
    return (migration.memoize(_read_migrated_resource),)


def _read_migrated_resource(migration: View) -> str:
    return format_migrated_resource(migration.rest)


def has_any_condition(migration: View, *types: str) -> bool:
    return any(conditions.is_true(migration.status.get("conditions") or (), condition_type) for condition_type in types)


def pick_next_migration(migrations: Sequence[View]) -> View | None:
    """Pure: the migration of one resource that may run now."""
    running = [migration for migration in migrations if has_any_condition(migration, RUNNING)]
    waiting = [migration for migration in migrations if not has_any_condition(migration, SUCCEEDED, FAILED)]
    return min(
        running or waiting, key=lambda migration: (migration.meta.creationTimestamp or "", migration.name), default=None
    )


class MigrationFailed(Exception):
    """An object cannot be written. The message says why."""


class MigrationInterrupted(Exception):
    """The server is busy, or a webhook does not answer: go on later."""


class StorageMigrationController(Controller, kind=STORAGEVERSIONMIGRATIONS):
    workers: ClassVar[int] = 2

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(STORAGEVERSIONMIGRATIONS, self._keys_for_migration, {BY_RESOURCE: index_by_resource}),
            WatchedKind(CUSTOMRESOURCEDEFINITIONS, lambda old, new: ()),
        ]

    def _keys_for_migration(self, old: View | None, new: View | None) -> Iterable[str]:
        """All unfinished migrations of the resource: the next one may start when this one ends."""
        view = new or old
        return (
            ()
            if view is None
            else dict.fromkeys((view.key, *(sibling.key for sibling in self._list_sibling_migrations(view))))
        )

    def _list_sibling_migrations(self, migration: View) -> Sequence[View]:
        return self.cache(STORAGEVERSIONMIGRATIONS).by_index(BY_RESOURCE, migration.memoize(_read_migrated_resource))

    async def reconcile(self, key: str) -> Outcome:
        migration = self.cache(STORAGEVERSIONMIGRATIONS).get_key(key)
        if migration is None or pick_next_migration(self._list_sibling_migrations(migration)) is not migration:
            return DONE
        definition = self.cache(CUSTOMRESOURCEDEFINITIONS).get_key(migration.memoize(_read_migrated_resource))
        if has_any_condition(migration, SUCCEEDED, FAILED):
            return await self._finish_migration(key, migration, definition)
        kind = self._find_migrated_kind(migration, definition)
        if kind is None:
            created = parse_time(migration.meta.creationTimestamp or "1970-01-01T00:00:00Z")
            if self.now() - created < DISCOVERY_WAIT_SECONDS:
                return requeue_after(RECHECK_SECONDS)
            return await self._fail_migration(key, migration, "resource does not exist in discovery")
        if not has_any_condition(migration, RUNNING):
            return await self._begin_migration(key, migration, definition)
        try:
            revision, count = await self._rewrite_all_objects(kind)
        except MigrationInterrupted as reason:
            return await self._retry_interrupted_migration(key, migration, str(reason))
        except MigrationFailed as reason:
            return await self._fail_migration(key, migration, str(reason))
        text = "The migration is running" + (f", {count} objects verified migrated" if count else "")
        new_conditions = self._merge_condition(migration, RUNNING, True, RUNNING_REASON, text)
        succeeded_condition = conditions.make(
            SUCCEEDED, True, "StorageVersionMigrationSucceeded", "Migration completed", self.now()
        )
        return await self._write_migration_status(
            key,
            migration,
            {"conditions": conditions.put(new_conditions, succeeded_condition), "resourceVersion": revision},
        )

    def _find_migrated_kind(self, migration: View, definition: View | None) -> Kind | None:
        resource = migration.spec.get("resource") or {}
        name = resource.get("group") or "", resource.get("resource")
        kinds = [*list_built_in_kinds(), *list_custom_kinds(filter(None, [definition]))]
        return next((kind for kind in kinds if (kind.group, kind.resource) == name), None)

    # The steps of a migration

    async def _begin_migration(self, key: str, migration: View, definition: View | None) -> Outcome:
        if definition is not None:
            text = f"Migration {migration.name} is running"
            error = await self._set_migrating_condition(definition, True, RUNNING_REASON, text, {})
            if error:
                return retry(error)
        new_conditions = self._merge_condition(migration, RUNNING, True, RUNNING_REASON, "The migration is running")
        return await self._write_migration_status(key, migration, {"conditions": new_conditions})

    async def _rewrite_all_objects(self, kind: Kind) -> tuple[str, int]:
        """Write all objects again without a change. Returns the revision of the list, and their number."""
        token, revision, count = "", "", 0
        while True:
            request = list_(kind, "", Options(limit=PAGE_OBJECTS, continue_token=token))
            [listed] = await self.client.batch([request])
            if listed.code >= 400:
                raise MigrationInterrupted(str(decode_status(listed).get("message")))
            revision = revision or str(listed.revision)
            writes = [_build_noop_patch(kind, item.decode_metadata()) for item in listed.items or ()]
            for response in await self.client.batch(writes) if writes else ():
                if response.code in RETRYABLE_CODES:
                    raise MigrationInterrupted(str(decode_status(response).get("message")))
                # 404 and 409 mean that another client deleted or rewrote the object.
                if response.code >= 400 and response.code not in (404, 409):
                    raise MigrationFailed(
                        f"migration encountered unhandled error: {decode_status(response)['message']}"
                    )
            count += len(writes)
            token = listed.continue_token
            if not token:
                return revision, count

    async def _finish_migration(self, key: str, migration: View, definition: View | None) -> Outcome:
        if definition is not None:
            error = await self._record_result_in_definition(
                definition, succeeded=has_any_condition(migration, SUCCEEDED)
            )
            if error:
                return retry(error)
        new_conditions = self._merge_condition(migration, RUNNING, False, "MigrationCompleted", "Migration completed")
        return await self._write_migration_status(key, migration, {"conditions": new_conditions})

    async def _record_result_in_definition(self, definition: View, *, succeeded: bool) -> str:
        migrating_condition = conditions.find(definition.status.get("conditions") or (), MIGRATING) or {}
        if not succeeded:
            return await self._set_migrating_condition(
                definition, False, "MigrationFailed", "The migration has failed", {}
            )
        text, stored = "The migration has succeeded", {}
        if migrating_condition.get("observedGeneration") == definition.generation:
            text += " and the stored versions have been updated"
            stored = {
                "storedVersions": [
                    version.name for version in get_definition_summary(definition).versions if version.storage
                ]
            }
        else:
            text += " but the stored versions have not been updated due to a generation mismatch"
        return await self._set_migrating_condition(definition, False, "MigrationSucceeded", text, stored)

    async def _retry_interrupted_migration(self, key: str, migration: View, reason: str) -> Outcome:
        """Retries the migration after a transient error.

        The status reports only the first such error, because each status write restarts the migration at once.
        """
        running = conditions.find(migration.status.get("conditions") or (), RUNNING) or {}
        if TRANSIENT_PREFIX not in running.get("message", ""):
            new_conditions = self._merge_condition(
                migration, RUNNING, True, RUNNING_REASON, f"The migration is running; {TRANSIENT_PREFIX}{reason}"
            )
            await self._write_migration_status(key, migration, {"conditions": new_conditions})
        return retry(reason)

    async def _fail_migration(self, key: str, migration: View, message: str) -> Outcome:
        new_conditions = self._merge_condition(migration, FAILED, True, "StorageVersionMigrationFailed", message)
        return await self._write_migration_status(key, migration, {"conditions": new_conditions})

    # Statuses

    def _merge_condition(
        self, migration: View, condition_type: str, status: bool, reason: str, text: str
    ) -> list[Object]:
        current = migration.status.get("conditions") or ()
        return conditions.put(current, conditions.make(condition_type, status, reason, text, self.now()))

    async def _write_migration_status(self, key: str, migration: View, changes: Object) -> Outcome:
        new_status = {**migration.status, **changes}
        if new_status == migration.status:
            return DONE
        failures = list_failed_writes(
            await self.write(
                key, STORAGEVERSIONMIGRATIONS, [update_status(STORAGEVERSIONMIGRATIONS, migration, new_status)]
            )
        )
        return retry(failures[0][2]) if failures and failures[0][1] != "NotFound" else DONE

    async def _set_migrating_condition(
        self, definition: View, status: bool, reason: str, text: str, extra_status: Any
    ) -> str:
        """Sets the CRD's ``StorageMigrating`` condition. Returns an error message, or "" on success."""
        condition = conditions.make(MIGRATING, status, reason, text, self.now())
        condition["observedGeneration"] = definition.generation
        new_conditions = conditions.put(definition.status.get("conditions") or (), condition)
        new_status = {**definition.status, **extra_status, "conditions": new_conditions}
        failures = list_failed_writes(
            await self.client.batch([update_status(CUSTOMRESOURCEDEFINITIONS, definition, new_status)])
        )
        return failures[0][2] if failures and failures[0][1] != "NotFound" else ""


def _build_noop_patch(kind: Kind, metadata: Object) -> Any:
    """A patch that changes nothing, and applies only if the object's uid and revision are unchanged."""
    change = {"metadata": {"uid": metadata["uid"], "resourceVersion": metadata["resourceVersion"]}}
    return patch(kind, metadata["name"], metadata.get("namespace", ""), change, want=ResponseDetail.REVISION)
