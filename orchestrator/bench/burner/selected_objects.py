"""Waits for the objects that ``waitOptions`` selects in place of a job's own, such as the children of an operator."""

import asyncio
import time
from collections.abc import Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.bench.burner.api import ClusterApi
from orchestrator.bench.burner.readiness import Rule, is_ready_for_generation
from orchestrator.client.kinds import Kind

POLL_SECONDS = 0.1
"""The interval between two lists of the selected objects."""


class SelectionWait:
    """A wait until the selected objects are ready, and each of ``parents`` owns one of them, directly or not.

    ``parents`` are the uids of the job's objects.
    """

    def __init__(self, api: ClusterApi, kind: Kind, selector: str, parents: set[str]) -> None:
        self._api, self._kind, self._selector, self._parents = api, kind, selector, parents
        self._owners: dict[str, Sequence[Object]] = {}
        """The owner references of the objects between a parent and a selected object, by uid."""
        self.childless = parents
        self.selected_count = 0
        self.idle_seconds = 0.0
        """The time at the end of the wait in which the missing children did not appear."""

    async def wait(self, rule: Rule, patience_seconds: float) -> None:
        """Missing children are given up when all other objects have been ready for ``patience_seconds``."""
        changed_at, was_ready = time.perf_counter(), True
        while True:
            objects, _ = await self._api.list_objects(self._kind, self._selector)
            self.childless = self.childless - await self._list_lineage(objects)
            is_ready = all(is_ready_for_generation(obj, rule, obj["metadata"].get("generation", 0)) for obj in objects)
            if not (is_ready and was_ready) or len(objects) != self.selected_count:
                changed_at = time.perf_counter()
            self.selected_count, was_ready = len(objects), is_ready
            if is_ready and not self.childless:
                return
            if is_ready and (idle_seconds := time.perf_counter() - changed_at) >= patience_seconds:
                self.idle_seconds = idle_seconds
                return
            await asyncio.sleep(POLL_SECONDS)

    async def _list_lineage(self, objects: list[Object]) -> set[str]:
        """The uids of the objects and of their owners, up to the parents."""
        uids = {obj["metadata"]["uid"] for obj in objects}
        references = [owner for obj in objects for owner in obj["metadata"].get("ownerReferences", ())]
        while references and self.childless:
            reference = references.pop()
            if reference["uid"] not in uids and reference["uid"] not in self._parents:
                references += await self._find_owners(reference)
            uids.add(reference["uid"])
        return uids

    async def _find_owners(self, reference: Object) -> Sequence[Object]:
        if reference["uid"] not in self._owners and (
            kind := await self._api.find_kind(reference["apiVersion"], reference["kind"])
        ):
            for obj in (await self._api.list_objects(kind))[0]:
                self._owners[obj["metadata"]["uid"]] = obj["metadata"].get("ownerReferences", ())
        return self._owners.setdefault(reference["uid"], ())
