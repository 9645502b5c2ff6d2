"""Measures puts of 1 KiB through etcd's JSON API, to Podium's store and a real etcd in turn, with ``wrk``, on one disk.

``python -m bench.store.beside [--members 1 3] [--seconds 3] [--rounds 3]``. Each value is the median of the rounds. In
a round both are measured directly after each other, so that load on the machine affects both. With three members, the
leader is measured.
"""

import argparse
import json
import statistics
import tempfile
from pathlib import Path
from typing import Any

from bench import wrk
from bench.store.machine import machine_info
from bench.store.servers import StoreUnderLoad, etcd_version, run_etcd, run_podium
from orchestrator.cli.bench.options import parse_count

CLIENTS = (1, 8, 32, 128)
SCRIPT = Path(__file__).with_name("put.lua")
WARM_SECONDS = 1


def load_with_puts(server: StoreUnderLoad, clients: int, seconds: int) -> dict[str, float]:
    """Run wrk once. Raises ``RuntimeError`` if a put failed."""
    stats = wrk.run_wrk(server, SCRIPT, [f"-c{clients}", f"-d{seconds}s", "--timeout", "10s"])
    return {"puts_per_second": stats.pop("per_second"), "cpu_us_per_put": stats.pop("cpu_us"), **stats}


def measure(members: int, seconds: int, rounds: int, folder: Path) -> list[dict[str, Any]]:
    """Returns a row for each number of clients, with the medians of both servers."""
    rows = []
    with run_podium(folder / "podium", members) as podium_server, run_etcd(folder / "etcd", members) as etcd_server:
        servers = {"podium": podium_server, "etcd": etcd_server}
        for server in servers.values():
            load_with_puts(server, CLIENTS[-1], WARM_SECONDS)
        for clients in CLIENTS:
            runs: dict[str, list[dict[str, float]]] = {name: [] for name in servers}
            for _ in range(rounds):
                for name, server in servers.items():
                    runs[name].append(load_with_puts(server, clients, seconds))
            row: dict[str, Any] = {name: _median_of_runs(server_runs) for name, server_runs in runs.items()}
            row["members"], row["clients"] = members, clients
            row["ratio"] = row["podium"]["puts_per_second"] / row["etcd"]["puts_per_second"]
            rows.append(row)
    return rows


def _median_of_runs(runs: list[dict[str, float]]) -> dict[str, float]:
    return {name: statistics.median(run[name] for run in runs) for name in runs[0]}


def print_table(result: dict[str, Any]) -> None:
    """Print Markdown. The file of results also has the median latency and the CPU time."""
    print(f"| members | clients | etcd {result['etcd']}, puts/s (p99 ms) | Podium, puts/s (p99 ms) | ratio |")
    print("|---" * 5 + "|")
    for row in result["rows"]:
        rates = (f"{row[name]['puts_per_second']:,.0f} ({row[name]['p99_ms']:.1f})" for name in ("etcd", "podium"))
        print(f"| {row['members']} | {row['clients']} | {' | '.join(rates)} | {row['ratio']:.1f} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--members", type=parse_count, nargs="+", default=[1, 3])
    parser.add_argument("--seconds", type=parse_count, default=3)
    parser.add_argument("--rounds", type=parse_count, default=3)
    parser.add_argument("--out", type=Path, default=Path("bench/results/store-beside.json"))
    options = parser.parse_args()
    rows = []
    for members in options.members:
        with tempfile.TemporaryDirectory(prefix="podium-bench-") as folder:
            rows += measure(members, options.seconds, options.rounds, Path(folder))
    result = {"machine": machine_info(), "etcd": etcd_version(), "value_bytes": 1032, "rows": rows}
    options.out.parent.mkdir(parents=True, exist_ok=True)
    options.out.write_text(json.dumps(result, indent=2) + "\n")
    print_table(result)


if __name__ == "__main__":
    main()
