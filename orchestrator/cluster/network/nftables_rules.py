"""Creates a cluster's nftables writers on demand, and removes its nftables rules."""

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

from actors.log import Log
from orchestrator.cluster.network.degradations import NFTABLES_TABLES
from orchestrator.network.restorer import RestoreStep

if TYPE_CHECKING:
    from orchestrator.network.proxy.nftables.bridges import BridgeNetfilter
    from orchestrator.network.proxy.nftables.kernel import NftablesTable

RULES_DIRECTORY = "nftables"
"""A subdirectory of the data directory. If it exists, the cluster may have nftables tables in the kernel."""

POLICY_RULES = "podium-policies-"
UNASSIGNED_RULES = "podium-unassigned-"
SERVICE_RULES = "podium-services-"
"""The name prefixes of the cluster's nftables tables. The cluster's identity follows the prefix."""

log = Log(name="orchestrator.network")


class RulesWriter(Protocol):
    """Installs the rules of one nftables table: those of Services, or those of NetworkPolicies."""

    async def install_rules(self, wanted: Any, pods: Any, /) -> None: ...

    async def check_rules(self, wanted: Any, pods: Any, /) -> None: ...


class LazyRulesWriter:
    """Creates the writer of kernel rules lazily: when the first rules are needed, or a killed daemon left some."""

    def __init__(self, data_dir: Path, create_writer: Callable[[], RulesWriter]) -> None:
        self._folder = data_dir / RULES_DIRECTORY
        self._create_writer = create_writer
        self._writer: RulesWriter | None = None

    async def install_rules(self, wanted: Any, pods: Any) -> None:
        if self._writer is None:
            if not wanted and not self._folder.exists():
                return
            self._writer = self._create_writer()
        await self._writer.install_rules(wanted, pods)

    async def check_rules(self, wanted: Any, pods: Any) -> None:
        self._writer = self._writer or self._create_writer()
        await self._writer.check_rules(wanted, pods)


def has_service_rules(data_dir: Path) -> bool:
    return any((data_dir / RULES_DIRECTORY).glob(f"{SERVICE_RULES}*"))


def list_table_steps(table: NftablesTable, bridges: BridgeNetfilter, writer: RulesWriter) -> list[RestoreStep]:
    """The steps that put back a table, and repeat what ``writer`` does when it installs the table."""
    from orchestrator.network.proxy.dnat_installer import FLOW_REMOVAL, NftablesDnatInstaller
    from orchestrator.network.proxy.nftables.bridges import HAIRPIN_MODE

    async def restore_table() -> None:
        if await table.restore_if_removed():
            log.warning("restored an nftables table that another program changed", table=table.name)
        bridges.restore()

    steps = [
        RestoreStep(NFTABLES_TABLES, restore_table, table.name),
        RestoreStep(HAIRPIN_MODE, bridges.restore_hairpin_mode),
    ]
    if isinstance(writer, NftablesDnatInstaller):
        steps.append(RestoreStep(FLOW_REMOVAL, writer.end_stale_flows))
    return steps


async def release_rules(data_dir: Path) -> None:
    """Remove the cluster's nftables tables, if it has any."""
    if not (data_dir / RULES_DIRECTORY).exists():
        return
    from orchestrator.network.proxy.errors import RulesError
    from orchestrator.network.proxy.nftables.kernel import remove_tables

    try:
        await remove_tables(data_dir)
    except RulesError as error:
        log.warning("rules remain in the kernel", reason=str(error))
