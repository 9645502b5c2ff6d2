"""The default of the setting ``exposeHostPorts``. An upgrade must not open ports, so only new clusters get it."""

from dataclasses import replace

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.network.service_range import is_new_cluster
from orchestrator.cluster.owner_labels import NETWORK_DIRECTORY
from orchestrator.private_files import create_private_directory, write_private_file

EXPOSURE_FILE = f"{NETWORK_DIRECTORY}/expose-host-ports"
"""An empty file in the data directory of each cluster whose default is true."""


def resolve_host_port_exposure(config: ClusterConfig) -> ClusterConfig:
    """Return ``config`` with a value for ``expose_host_ports``. Call it before the store is opened."""
    assert config.data_dir is not None
    path = config.data_dir / EXPOSURE_FILE
    if config.runtime != "simulated" and not config.joins and is_new_cluster(config.data_dir):
        create_private_directory(path.parent)
        write_private_file(path, b"")
    return replace(config, expose_host_ports=path.exists()) if config.expose_host_ports is None else config
