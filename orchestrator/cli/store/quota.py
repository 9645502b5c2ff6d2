"""``podium store quota BYTES``: set the maximum size of keys and history in a running store."""

import argparse

from orchestrator.cli.store import gateway


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("bytes", type=int, help="maximum size; 0 means unlimited")
    gateway.add_endpoint_argument(parser)


def run(options: argparse.Namespace) -> int:
    gateway.send_request(options, "podium/quota", {"quota_bytes": options.bytes})
    print(f"the quota is {options.bytes:,} bytes" if options.bytes else "there is no quota")
    return 0
