"""Runs a controller one reconcile at a time against the real API server, with caches that the test updates."""

from fnmatch import fnmatchcase

from orchestrator.apimachinery.encoded import EncodedObject, decode_part, encode, encode_part
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.informers import Informers
from orchestrator.client.protocol import Options, Response
from orchestrator.store.protocol import Batch, Change, Get, Range
from tests.controllers.reconciles.objects import apply_descriptions, build_object, load_kinds

REFUSALS = {"InternalError": 500, "Forbidden": 403, "NotFound": 404, "Conflict": 409, "AlreadyExists": 409}


async def spawn_no_informer(create, name):
    return None


class ManualInformers(Informers):
    """Caches that change only in ``update_caches``, so that they can be behind the server."""

    def __init__(self, client):
        super().__init__(client, spawn_no_informer)
        self._subscriptions = []

    async def subscribe(self, kind, ref, keys, tag="", **options):
        self._subscriptions.append((kind, keys))
        return await super().subscribe(kind, ref, lambda old, new: (), tag, **options)

    async def update_caches(self, values, revision):
        """Returns the keys that the changes wake."""
        changes = {}
        for kind in self.kinds():
            objects = [read_value(value) for value in values if value.key.startswith(kind.prefix)]
            changes[kind] = (await self.cache(kind)).replace(objects, revision)
        calls = ((keys, change) for kind, keys in self._subscriptions for change in changes[kind])
        return [key for keys, change in calls for key in keys(change.old, change.new)]


class Journal:
    """A controller's transport and recorder. ``entries`` has its writes and the reasons of its Events, in order."""

    def __init__(self, transport):
        self._transport = transport
        self.entries, self.messages, self.refusal = [], [], ""

    def event(self, about, type, reason, message):
        self.entries.append(reason)
        self.messages.append(message)

    def events(self, records):
        self.entries += [record.reason for record in records]

    async def batch(self, requests):
        return [await self.request(request) for request in requests]

    async def request(self, request):
        entry = describe_request(request)
        pattern, _, reason = self.refusal.rpartition(" ")
        if fnmatchcase(entry, pattern):
            self.entries = ["refused"]
            status = {"code": REFUSALS[reason], "reason": reason, "message": "refused"}
            return Response(status["code"], body=encode_part(status))
        response = await self._transport.request(request)
        if request.verb not in ("get", "list"):
            self.entries.append(entry if response.code < 400 else f"{entry} {response.code}")
        return response


def describe_request(request):
    target = request.target
    kind_name = next((name for name, kind in load_kinds().items() if kind.resource == target.resource), target.resource)
    metadata = decode_part(request.body).get("metadata", {}) if request.verb == "create" else {}
    name = target.name or metadata.get("name") or metadata.get("generateName", "")
    return f"{request.verb} {kind_name} {name}/{target.subresource}".rstrip("/ ")


def read_value(value):
    return EncodedObject(*value.parts, value.mod_revision)


def format_store_key(title):
    kind_name, name = title.split()
    kind = load_kinds()[kind_name]
    return f"{kind.prefix}{'default/' if kind.namespaced else ''}{name}"


class Stepper:
    """The controller sees only the objects that are created after ``start``."""

    def __init__(self, harness, controller, options):
        self._harness, self._informers = harness, ManualInformers(harness.client)
        self.clock = harness.system.clock
        self.journal = Journal(harness.create_controller_client(controller).transport)
        self._controller = controller(Client(self.journal), self._informers, self.journal, **options)
        self._controller.workers = 0

    async def start(self):
        self._first_revision = (await self._harness.store.ask(Get([]))).revision + 1
        self._ref = await self._harness.system.spawn(lambda: self._controller)

    async def stop(self):
        await self.delete_objects()
        await self._harness.system.stop_actor(self._ref)

    async def read_object(self, title):
        """Returns the first object that matches ``title``, or None."""
        values = (value for value in await self._list_values() if fnmatchcase(value.key, format_store_key(title)))
        return next((read_value(value).decode() for value in values), None)

    async def store_object(self, title, defaults, description):
        """Write to the store, because the API does not let a client choose a uid or a timestamp."""
        if description is None:
            obj = None
        elif existing := await self.read_object(title):
            obj = apply_descriptions(existing, [description], self.clock.time())
        else:
            obj = build_object(title, *defaults, description, now=self.clock.time())
            kind = load_kinds()[title.split()[0]]
            defaulted = await self._harness.client.create(kind, obj, options=Options(dry_run=True))
            obj = defaulted | {part: obj[part] for part in ("metadata", "status") if part in obj}
        await self._harness.store.ask(Batch([Change(format_store_key(title), obj and encode(obj).parts())]))

    async def delete_objects(self):
        await self._harness.store.ask(Batch([Change(value.key, None) for value in await self._list_values()]))

    async def update_caches(self):
        revision = (await self._harness.store.ask(Get([]))).revision
        for key in await self._informers.update_caches(await self._list_values(), revision):
            self._controller.queue.add(key)

    async def reconcile_keys(self, pattern):
        """Empty the queue, reconcile each key that matches ``pattern`` once, and return all keys."""
        queue = self._controller.queue
        keys = sorted(item.key for item in iter(queue.pop, None))
        for key in keys:
            if fnmatchcase(key, pattern):
                await self._reconcile_key(key)
            queue.done(key)
        return keys

    async def _reconcile_key(self, key):
        try:
            outcome = await self._controller.reconcile(key)
        except StatusError:
            outcome = None
        if outcome is None or outcome.retry:
            self.journal.entries.append("retry")
            self._controller.queue.add(key)
        elif outcome.after_seconds is not None:
            self.journal.entries.append(f"requeue {outcome.after_seconds:.0f}")
            self._controller.queue.add_after(key, outcome.after_seconds)

    async def _list_values(self):
        values = (await self._harness.store.ask(Range(""))).values
        return [value for value in values if value.create_revision >= self._first_revision]
