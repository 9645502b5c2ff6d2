"""The mailbox transports through which the components of a process call the API server."""

from actors import Ref
from orchestrator.client.coalescer import BatchCoalescer
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.client.protocol import ClientRequest, Identity


class MailboxTransportFactory:
    """Creates the mailbox transports of one process, and batches the writes that its clients make in one event loop
    iteration."""

    def __init__(self, api: Ref[ClientRequest]) -> None:
        self._api = api
        self._coalescer = BatchCoalescer(api)

    def create_transport(self, identity: Identity) -> MailboxTransport:
        return MailboxTransport(self._api, identity, self._coalescer)
