"""``python -m tests.network.proxy.nftables.changing N``: N random changes of Services in the kernel of this network
namespace.

The listing of the table must equal that of a table that is loaded at once.
"""

import asyncio
import json
import random
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from orchestrator.network.proxy.entry_rules import DnatPlan, PodOrigin, build_service_ruleset
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.nftables.kernel import NftablesTable, load_commands
from orchestrator.network.proxy.service_ports import ServicePort, build_service_ports
from orchestrator.network.proxy.topology import ProxyLocation

SERVICES = 40
SEED = 18


def random_service(rng: random.Random, number: int) -> tuple[dict[str, Any], list[dict[str, Any]]]:
    """A Service with one or two ports of any protocol, and its endpoints. Some remember clients or limit them."""
    protocols = rng.sample(("TCP", "UDP", "SCTP"), rng.randint(1, 2))
    ports = [{"name": protocol.lower(), "port": 80, "protocol": protocol} for protocol in protocols]
    affinity = {"sessionAffinity": "ClientIP"} if rng.random() < 0.2 else {}
    addresses = [f"10.2.{number}.{index}" for index in rng.sample(range(1, 9), rng.randint(0, 5))]
    slice_ = {
        "ports": [{"name": port["name"], "port": 8080, "protocol": port["protocol"]} for port in ports],
        "endpoints": [{"addresses": [address]} for address in addresses],
    }
    spec = {"clusterIP": f"10.96.0.{number + 1}", "ports": ports, **affinity}
    balancer = f"192.0.2.{number + 1}"
    if rng.random() < 0.2:
        ranges = rng.sample(("10.0.0.0/8", "10.2.0.0/16", "203.0.113.0/24", "127.0.0.1/32"), 2)
        spec |= {"externalIPs": [balancer], "loadBalancerSourceRanges": ranges}
    status = {"loadBalancer": {"ingress": [{"ip": balancer}]}}
    metadata = {"namespace": "default", "name": f"web-{number}"}
    return {"metadata": metadata, "spec": spec, "status": status}, [slice_]


def list_table(table: NftablesTable) -> list[str]:
    """The table, with each rule's place in its chain. The order of chains, sets and elements does not matter."""
    command = ["nft", "--json", "list", "table", *table.name.split()]
    text = subprocess.run(command, check=True, capture_output=True, text=True).stdout
    return sorted(_flatten_listing(text.replace(table.name.split()[1], "table")))


def _flatten_listing(text: str) -> Iterator[str]:
    positions: Counter[str] = Counter()
    for item in json.loads(text)["nftables"]:
        [(kind, definition)] = item.items()
        if kind == "metainfo":
            continue
        elements = definition.pop("elem", None) if kind in ("map", "set") else None
        definition.pop("handle", None)
        positions[definition.get("chain", "")] += 1
        position = positions[definition["chain"]] if kind == "rule" else 0
        yield json.dumps([kind, position, definition], sort_keys=True)
        yield from (json.dumps([definition["name"], element], sort_keys=True) for element in elements or ())


def build_rules(ports_by_service):
    ports = [port for service_ports in ports_by_service.values() for port in service_ports]
    shared = {port.frontend: port.external.cluster_frontend for port in ports if port.external}
    virtual_addresses = {port.frontend.address for port in ports if not port.external}
    return build_service_ruleset(DnatPlan(ports, virtual_addresses, shared, shared), {}, PodOrigin())


async def check_random_changes(times: int, folder: Path) -> None:
    rng, ports_by_service = random.Random(SEED), dict[int, list[ServicePort]]()
    table, fresh = NftablesTable("changed", folder), NftablesTable("fresh", folder)
    for _ in range(times):
        number = rng.randrange(SERVICES)
        ports_by_service[number] = [
            service_port
            for service_port in build_service_ports(*random_service(rng, number), ProxyLocation()).values()
            if service_port.endpoints
        ]
        await table.set_rules(build_rules(ports_by_service))
    await fresh.set_rules(build_rules(ports_by_service))
    assert list_table(table) == list_table(fresh)
    assert len(list_table(table)) > SERVICES
    assert not await table.restore_if_removed(), "the rules of the other table were counted"
    await load_commands(f"flush chain {table.name} at/0")
    assert await table.restore_if_removed()
    assert list_table(table) == list_table(fresh)
    try:
        await load_commands("add rule inet missing chain drop")
    except RulesError:
        print(f"equal after {times} changes")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary_folder:
        asyncio.run(check_random_changes(int(sys.argv[1]), Path(temporary_folder)))
