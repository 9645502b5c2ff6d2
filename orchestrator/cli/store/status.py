"""``podium store status``: revision, keys, size and alarm of a running store."""

import argparse

from orchestrator.cli.store import gateway


def arguments(parser: argparse.ArgumentParser) -> None:
    gateway.add_endpoint_argument(parser)


def run(options: argparse.Namespace) -> int:
    status = gateway.send_request(options, "maintenance/status")
    header = status["header"]
    # A member that is cut off or full can still read at a revision that it has.
    count_request = {"key": "AA==", "range_end": "AA==", "count_only": True, "revision": header["revision"]}
    count = gateway.send_request(options, "kv/range", count_request).get("count", "0")
    print(f"revision {header['revision']} · {int(count):,} keys · {int(status.get('dbSizeInUse', 0)):,} bytes", end="")
    print(f" · term {status.get('raftTerm')} · log index {status.get('raftIndex')}")
    remedy = "Delete keys, or raise the quota"
    for error in status.get("errors", []):
        print(error if error.startswith("degraded:") else f"alarm: {error}. {remedy}")
    return 1 if status.get("errors") else 0
