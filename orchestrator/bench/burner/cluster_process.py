"""The process of the temporary cluster. It runs until its standard input ends.

The process reads one line of JSON with its settings, and writes one line with facts about the cluster or an ``error``.
It then replies to each line with a line. The ``question`` of a line is one of these:

- ``cpu``: the CPU seconds that each class of actor has used so far.
- ``credentials``: writes a kubeconfig for each of the ``operators``, and begins to count their requests. ``as`` names
  their ServiceAccount, or is empty.
- ``requests``: the requests of the operators so far.
"""

import asyncio
import json
import os
import time
from dataclasses import replace
from pathlib import Path
from typing import Any, TextIO

import msgspec

from orchestrator.apiserver.http.request_counts import CountRequests
from orchestrator.bench.burner.actor_cpu import REPLY_SECONDS, start_samplers, sum_cpu_seconds
from orchestrator.bench.served_cluster import serve_cluster
from orchestrator.client.client import Client
from orchestrator.cluster.config import ClusterConfig, load, placement
from orchestrator.cluster.errors import ConfigError, StartError
from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.cluster.keys import ADMIN_SPEC, Pki
from orchestrator.cluster.kubelet_settings import read_node_settings
from orchestrator.cluster.worker_choice import choose_cluster_placement
from orchestrator.daemon.log.setup import configure_logging
from orchestrator.daemon.process import tune_process
from orchestrator.embedding.errors import NoSuchServiceAccount
from orchestrator.embedding.service_accounts import ServiceAccount, build_account_kubeconfig
from orchestrator.pki.certificates import CertKeyPair, build_kubeconfig
from orchestrator.pki.key_directory import issue_certificate
from orchestrator.private_files import write_private_file

BASE_CONFIG = ClusterConfig(nodes=100, runtime="simulated")
FIXED_SETTINGS = ("data_dir", "listen", "runtime", "member", "members", "joins", "backup", "manifests", "name")
"""The settings that a temporary cluster cannot honour."""


def build_config(settings: dict[str, Any]) -> ClusterConfig:
    """The settings file, overridden by the options of the command. Raises ``ConfigError``."""
    config = load(Path(settings["config"]), BASE_CONFIG) if settings["config"] else BASE_CONFIG
    for name in FIXED_SETTINGS:
        if getattr(config, name) != getattr(BASE_CONFIG, name):
            raise ConfigError(name, "a temporary cluster cannot use this setting; start a daemon and pass --kubeconfig")
    if settings["nodes"] is not None:
        config = replace(config, nodes=settings["nodes"])
    if settings["normal_events"] is not None:
        config = replace(config, kubelet=config.kubelet | {"normalEvents": settings["normal_events"]})
    if settings["place"]:
        config = replace(config, place=placement(settings["place"]))
    return replace(config, place=choose_cluster_placement(config, lambda: settings["free_cores"]))


def issue_credentials(pki: Pki, kubeconfigs: dict[str, str]) -> dict[str, str]:
    """Give each operator a certificate of its own for the administrator. Returns the names by serial number."""
    from cryptography.x509 import load_pem_x509_certificate

    assert pki.snapshot is not None
    pairs = {"": pki.snapshot.admin}
    for name, path in kubeconfigs.items():
        pairs[name] = issue_certificate(ADMIN_SPEC, pki.get_serving_authority(), time.time())
        kubeconfig = build_kubeconfig(pki.url, CertKeyPair(pki.ca_certificate.encode(), b""), pairs[name])
        write_private_file(Path(path), json.dumps(kubeconfig, indent=2).encode())
    return {str(load_pem_x509_certificate(pair.certificate).serial_number): name for name, pair in pairs.items()}


async def issue_tokens(client: Client, kubeconfigs: dict[str, str], account: str) -> dict[str, str]:
    """Replace each operator's certificate with a token of its own for the account. Returns the names by token."""
    names = {}
    for name, path in kubeconfigs.items():
        text = await asyncio.to_thread(Path(path).read_text)
        text = await build_account_kubeconfig(client, text, ServiceAccount.parse(account))
        write_private_file(Path(path), text.encode())
        names[json.loads(text)["users"][0]["user"]["token"]] = name
    return names


async def serve_benchmark(settings: dict[str, Any], requests: TextIO) -> None:
    config = build_config(settings)
    async with serve_cluster(config, Path(settings["directory"])) as cluster:
        samplers = await start_samplers(cluster)
        facts = {
            "nodes": config.nodes,
            "normal_events": read_node_settings(config.kubelet).normal_events,
            "place": {part: process for part, process in config.place.items() if process},
            "processes": 1 + len(config.workers),
        }
        print(json.dumps(facts), flush=True)
        clients: dict[str, str] = {}
        while line := await asyncio.to_thread(requests.readline):
            request = json.loads(line)
            if request["question"] == "cpu":
                print(json.dumps(await sum_cpu_seconds(samplers)), flush=True)
                continue
            if request["question"] == "credentials":
                assert cluster.pki is not None
                clients = issue_credentials(cluster.pki, request["operators"])
                if request["as"]:
                    clients |= await issue_tokens(cluster.client, request["operators"], request["as"])
            counts = await cluster.system.ref("http-server").ask(CountRequests(clients), REPLY_SECONDS)
            print(json.dumps({"counts": msgspec.to_builtins(counts)}), flush=True)


def main() -> None:
    configure_logging()
    tune_process()
    requests = os.fdopen(os.dup(0), encoding="utf-8")
    # On Windows, loading a library such as numpy hangs while a thread waits for standard input.
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    try:
        with asyncio.Runner(loop_factory=create_event_loop) as runner:
            runner.run(serve_benchmark(json.loads(requests.readline()), requests))
    except NoSuchServiceAccount as error:
        print(json.dumps({"error": f"{error} with --manifest"}), flush=True)
    except (ConfigError, StartError) as error:
        print(json.dumps({"error": str(error)}), flush=True)


if __name__ == "__main__":
    main()
