"""``python -m tests.network.proxy.nftables.changing N``: N random changes of Services in the kernel of this network
namespace.

The listing of the table must equal that of a table that is loaded at once.
"""

from __future__ import annotations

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

from orchestrator.network.proxy.dnat_rules import build_dnat_ruleset
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.nftables.kernel import NftablesTable, load_commands
from orchestrator.network.proxy.service_ports import ProxyLocation, ServicePort, build_service_ports

SERVICES = 40
SEED = 18


def drawn(choose: random.Random, number: int) -> tuple[dict[str, Any], list[dict[str, Any]]]:
    """A Service with one or two ports of any protocol, and its endpoints. Some remember clients or limit them."""
    protocols = choose.sample(("TCP", "UDP", "SCTP"), choose.randint(1, 2))
    ports = [{"name": protocol.lower(), "port": 80, "protocol": protocol} for protocol in protocols]
    affinity = {"sessionAffinity": "ClientIP"} if choose.random() < 0.2 else {}
    addresses = [f"10.2.{number}.{at}" for at in choose.sample(range(1, 9), choose.randint(0, 5))]
    slice_ = {
        "ports": [{"name": port["name"], "port": 8080, "protocol": port["protocol"]} for port in ports],
        "endpoints": [{"addresses": [address]} for address in addresses],
    }
    spec = {"clusterIP": f"10.96.0.{number + 1}", "ports": ports, **affinity}
    balancer = f"192.0.2.{number + 1}"
    if choose.random() < 0.2:
        ranges = choose.sample(("10.0.0.0/8", "10.2.0.0/16", "203.0.113.0/24", "127.0.0.1/32"), 2)
        spec |= {"externalIPs": [balancer], "loadBalancerSourceRanges": ranges}
    status = {"loadBalancer": {"ingress": [{"ip": balancer}]}}
    metadata = {"namespace": "default", "name": f"web-{number}"}
    return {"metadata": metadata, "spec": spec, "status": status}, [slice_]


def listing(table: NftablesTable) -> list[str]:
    """The table, with each rule's place in its chain. The order of chains, sets and elements does not matter."""
    command = ["nft", "--json", "list", "table", *table.name.split()]
    text = subprocess.run(command, check=True, capture_output=True, text=True).stdout
    return sorted(_flat(text.replace(table.name.split()[1], "table")))


def _flat(text: str) -> Iterator[str]:
    places: Counter[str] = Counter()
    for item in json.loads(text)["nftables"]:
        [(kind, held)] = item.items()
        if kind == "metainfo":
            continue
        elements = held.pop("elem", None) if kind in ("map", "set") else None
        held.pop("handle", None)
        places[held.get("chain", "")] += 1
        place = places[held["chain"]] if kind == "rule" else 0
        yield json.dumps([kind, place, held], sort_keys=True)
        yield from (json.dumps([held["name"], one], sort_keys=True) for one in elements or ())


async def change(times: int, folder: Path) -> None:
    choose, held = random.Random(SEED), dict[int, list[ServicePort]]()
    table, fresh = NftablesTable("changed", folder), NftablesTable("fresh", folder)
    for _ in range(times):
        number = choose.randrange(SERVICES)
        held[number] = [
            one for one in build_service_ports(*drawn(choose, number), ProxyLocation()).values() if one.endpoints
        ]
        await table.set_rules(build_dnat_ruleset(portal for each in held.values() for portal in each))
    await fresh.set_rules(build_dnat_ruleset(portal for each in held.values() for portal in each))
    assert listing(table) == listing(fresh)
    assert len(listing(table)) > SERVICES
    try:
        await load_commands("add rule inet missing chain drop")
    except RulesError:
        print(f"equal after {times} changes")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as place:
        asyncio.run(change(int(sys.argv[1]), Path(place)))
