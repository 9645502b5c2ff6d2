"""The placement ``api-server=each`` within one process, so that tests of that placement can use virtual time.

The controllers and the scheduler write through a second API server, which reads the store by messages and whose mirror
gets its frames late. ``tests/cluster/test_worker_api_servers.py`` has the tests with real processes.
"""

from orchestrator.apiserver.mirror_feed import StampSlot
from orchestrator.apiserver.worker_server import WorkerApiServer
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.cluster.mailboxes import MailboxTransportFactory
from orchestrator.cluster.specs import SERVER_LATER, SERVER_MAILBOX
from orchestrator.embedding.injection.delayed_watcher import DelayedWatcher
from orchestrator.store.watch_stamps import WatchStamps

LAG_SECONDS = 0.02


class RoutingTransportFactory:
    def __init__(self, first, worker):
        self._first, self._worker = first, worker

    def create_transport(self, identity):
        is_in_first_process = identity == ADMIN_IDENTITY or identity.user.startswith("system:node:")
        return (self._first if is_in_first_process else self._worker).create_transport(identity)


def add_worker_api_server(cluster_type):
    """A subclass of a ``Cluster`` class, with the second API server."""

    class Runtime(cluster_type._runtime_type):
        async def _start_server(self):
            self._stamps = WatchStamps.create(2)
            await super()._start_server()
            config, slot = self.components.server_config, StampSlot(self._stamps, 1)

            def create_server():
                server = WorkerApiServer(
                    self.api, self.store, config, tokens=self.pki and self.pki.tokens, stamp_slot=slot
                )
                return DelayedWatcher(server, lambda: LAG_SECONDS, lambda: False)

            worker = await self.system.spawn(create_server, name="worker", mailbox=SERVER_MAILBOX, later=SERVER_LATER)
            self.mailboxes = RoutingTransportFactory(self.mailboxes, MailboxTransportFactory(worker))

    return type(cluster_type.__name__, (cluster_type,), {"_runtime_type": Runtime})
