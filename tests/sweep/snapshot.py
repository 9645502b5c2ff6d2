"""What a run with a failure must have in common with the undisturbed run: a multiset of facts.

The facts describe each object that exists, each creation, the end of each pod, and what the runtimes hold. They
leave out generated names, times, addresses and messages.
"""

import re
from collections import Counter
from functools import lru_cache

from orchestrator.apimachinery.encoded import decode_parts
from orchestrator.store.commands import CompactCommand, decode_command
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.testing.swarm.log import OBJECT_PARTS

IGNORED_RESOURCES = ("events", "leases")
IGNORED_FIELDS = {"managedFields", "generation", "observedGeneration", "message", "annotations", "images"}
COMPARED_TEXTS = {"phase", "type", "status", "kind", "image", "finalizers", "key", "effect", "pods", "cpu", "storage"}
GENERATED_NAME = re.compile(r"pvc-[-0-9a-f]{36}|[0-9a-f]{24,}|\d+\.\d+\.\d+\.\d+|\d{8}|(?<=-resources-)\w+")


class History:
    """Follows the Raft log of a cluster."""

    def __init__(self, log):
        self._log, self._machine, self._entries, self._revision = log, StateMachine(), 0, 0
        self._objects, self._events = {}, Counter()

    async def take_snapshot(self, runtimes):
        self._read_changes((await self._log.open()).entries)
        facts = self._events.copy()
        for resource, parts in self._objects.values():
            facts.update(_describe_object(resource, parts)[1])
        for pod in (pod for runtime in runtimes for pod in runtime.pods_nowait()):
            facts[f"sandbox, ready: {pod.sandbox.ready}"] += 1
            facts.update(f"container {each.name} #{each.attempt} {each.state}" for each in pod.containers)
        return facts

    def _read_changes(self, entries):
        for entry in entries[self._entries :]:
            if entry.payload and not isinstance(command := decode_command(entry.payload), CompactCommand):
                self._machine.apply(command)
        self._entries = len(entries)
        for change in self._machine.history.records_after(self._revision):
            self._revision, key, parts = change.revision, change.value.key, tuple(change.value.parts)
            if len(parts) != OBJECT_PARTS or (resource := key.split("/")[1]) in IGNORED_RESOURCES:
                continue
            if change.deleted:
                title, facts = _describe_object(*self._objects.pop(key))
                self._events[f"{title} was disrupted"] += any("DisruptionTarget.status=True" in fact for fact in facts)
                continue
            if key not in self._objects:
                self._events[f"{_describe_object(resource, parts)[0]} was created"] += 1
            self._objects[key] = resource, parts


@lru_cache(4096)
def _describe_object(resource, parts):
    obj = decode_parts(*parts, 0)
    name = obj["metadata"].get("generateName") or obj["metadata"]["name"]
    title = f"{resource}/{GENERATED_NAME.sub('*', name)}"
    return title, (title, *_iter_facts(f"{title} ", "", obj))


def _iter_facts(path, field, value):
    if isinstance(value, dict):
        for name, child in value.items():
            if name not in IGNORED_FIELDS:
                yield from _iter_facts(f"{path}.{name}", name, child)
    elif isinstance(value, list):
        for item in value:
            has_type = field == "conditions" and "type" in item
            yield from _iter_facts(f"{path}.{item['type']}" if has_type else path, field, item)
    elif value:
        yield path if isinstance(value, str) and field not in COMPARED_TEXTS else f"{path}={value}"
