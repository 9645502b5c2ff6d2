"""Runs the cluster of a benchmark as the daemon would: with HTTPS, a log on disk and the memory housekeeper."""

import os
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.host.ports import find_free_port
from orchestrator.cluster.keys import load_or_create_pki
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.cluster.specs import build_component_spec
from orchestrator.daemon.memory.housekeeper import MemoryHousekeeper
from orchestrator.private_files import write_private_file


@asynccontextmanager
async def serve_cluster(config: ClusterConfig, directory: Path) -> AsyncIterator[ClusterRuntime]:
    """Run a cluster on a free port. Its state and its file ``kubeconfig`` are in ``directory``."""
    if config.workers and not hasattr(os, "fork"):
        raise ConfigError("place", "worker processes need Linux or macOS; on Windows, run the benchmark in WSL 2")
    port = find_free_port()
    config = replace(config, data_dir=directory, listen=("127.0.0.1", port))
    pki = load_or_create_pki(config, f"https://127.0.0.1:{port}", time.time())
    async with ClusterRuntime(
        config, pki=pki, opening=lambda: write_private_file(directory / "kubeconfig", pki.kubeconfig.encode())
    ) as cluster:
        await cluster.system.spawn(build_component_spec(MemoryHousekeeper, "housekeeper"))
        yield cluster
