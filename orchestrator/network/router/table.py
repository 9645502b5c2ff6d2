"""An nftables table in the router."""

from orchestrator.machine_network.router_state import RouterMode, read_router_state
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.nftables.kernel import NftablesTable
from orchestrator.network.router.client import POLICIES_MARKER, RouterClient, is_router_down
from orchestrator.network.router.program import LOAD, LOAD_POLICIES


class RouterTable(NftablesTable):
    """Loads nothing until ``follow_router`` has found an active router, and nothing after that router has ended."""

    def __init__(self, name: str, client: RouterClient, verb: bytes) -> None:
        super().__init__(name, client.folder, self._load_into_router)
        self._client = client
        self._verb = verb
        self.follow_router()

    def follow_router(self) -> None:
        """Call this when a router has started or has changed its mode, and then update the rules."""
        self.is_active = self.is_loading = read_router_state(self._client.folder).mode is RouterMode.ACTIVE
        self.mark_lost()

    async def load_other_table(self, commands: str) -> None:
        """Unlike an update of the policies, this does not make a new router forward. Raises ``RulesError``."""
        await self._send_commands(LOAD, commands)

    async def _load_into_router(self, commands: str) -> None:
        marker = f"add {POLICIES_MARKER}\n" if self._verb == LOAD_POLICIES else ""
        await self._send_commands(self._verb, commands + marker)

    async def _send_commands(self, verb: bytes, commands: str) -> None:
        if not self.is_loading:
            return
        try:
            if refusal := await self._client.send_request(verb, commands.encode()):
                self.mark_lost()  # A large change is loaded in parts, some of which may have taken effect.
                raise RulesError(f"nft: {refusal.decode(errors='replace')}")
        except OSError as error:
            if not is_router_down(error):
                self.mark_lost()
                raise RulesError(f"the router does not answer: {error}") from error
            self.is_loading = False
