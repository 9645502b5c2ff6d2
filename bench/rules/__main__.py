"""``make bench-rules``: how long the kernel's rules for Services take, from the objects to the loaded table.

``python -m bench.rules [--services 1000 5000]``. Needs root: the rules are loaded in a network namespace of their own.
Times are CPU time, because the work has no other waits. Results are in ``bench/results/rules.json``.
"""

import argparse
import json
import resource
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from orchestrator.bench.machine import describe_machine
from orchestrator.cli.bench.options import parse_count
from orchestrator.network.proxy.dnat_rules import build_dnat_ruleset
from orchestrator.network.proxy.nftables.ruleset import build_diff_commands, build_replace_commands
from orchestrator.network.proxy.nftables.union import RulesetUnion, RulesUpdate
from orchestrator.network.proxy.service_ports import ServicePort, build_service_ports
from orchestrator.network.proxy.topology import ProxyLocation

RESULT = Path(__file__).parents[1] / "results" / "rules.json"
TABLE = "inet podium-bench"
ENDPOINTS = 2
"""Of each Service."""


def main() -> int:
    parser = argparse.ArgumentParser(prog="bench.rules", description=__doc__)
    parser.add_argument("--services", type=parse_count, nargs="+", default=[1000, 5000])
    options = parser.parse_args()
    rounds = [measure_rules(count) for count in options.services]
    RESULT.write_text(json.dumps({"machine": describe_machine(), "rounds": rounds}, indent=1) + "\n")
    for result in rounds:
        print("  ".join(f"{name} {value}" for name, value in result.items()))
    return 0


def measure_rules(count: int) -> dict[str, float]:
    """Milliseconds for all Services, and for a change of the endpoints of one."""
    services = [build_service_objects(number, ENDPOINTS) for number in range(count)]
    service_ports: list[ServicePort] = []
    build_seconds = measure_cpu_seconds(
        lambda: service_ports.extend(
            service_port
            for manifests in services
            for service_port in build_service_ports(*manifests, ProxyLocation()).values()
        )
    )
    table = RulesetUnion()
    commands: list[str] = []

    def build() -> None:
        table.apply_update(RulesUpdate({port.frontend: build_dnat_ruleset([port]) for port in service_ports}))
        commands.append(build_replace_commands(TABLE, table.build_ruleset()))

    def change() -> None:
        [port] = build_service_ports(*build_service_objects(count // 2, ENDPOINTS - 1), ProxyLocation()).values()
        before, after, _ = table.apply_update(
            RulesUpdate({port.frontend: build_dnat_ruleset([port])}, is_complete=False)
        )
        commands.append(build_diff_commands(TABLE, before, after))

    build_seconds += measure_cpu_seconds(build)
    change_seconds = measure_cpu_seconds(change)
    loaded = [measure_nft_load(commands), measure_nft_load(commands[:1])]
    return {
        "services": count,
        "all_ms": round(1000 * (build_seconds + loaded[1])),
        "change_ms": round(1000 * (change_seconds + max(0.0, loaded[0] - loaded[1])), 1),
    }


def build_service_objects(number: int, endpoints: int) -> tuple[dict[str, Any], list[dict[str, Any]]]:
    """A Service and its EndpointSlice."""
    high, low = divmod(number, 250)
    metadata = {"namespace": "default", "name": f"web-{number}"}
    spec = {"clusterIP": f"10.96.{high}.{low + 1}", "ports": [{"name": "http", "port": 80}]}
    pods = [
        {"addresses": [f"10.{200 + index}.{high}.{low + 1}"], "targetRef": {"kind": "Pod"}}
        for index in range(endpoints)
    ]
    return {"metadata": metadata, "spec": spec}, [{"ports": [{"name": "http", "port": 8080}], "endpoints": pods}]


def measure_cpu_seconds(work: Callable[[], None]) -> float:
    before = time.process_time()
    work()
    return time.process_time() - before


def measure_nft_load(transactions: list[str]) -> float:
    """Seconds that ``nft`` and the kernel need for these transactions, in a new namespace."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    script = 'for file in "$@"; do nft -f "$file" || exit 1; done'
    with tempfile.TemporaryDirectory() as folder:
        files = [Path(folder) / f"{index}.nft" for index in range(len(transactions))]
        for file, text in zip(files, transactions, strict=True):
            file.write_text(text)
        subprocess.run(["unshare", "--net", "sh", "-c", script, "sh", *map(str, files)], check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


if __name__ == "__main__":
    raise SystemExit(main())
