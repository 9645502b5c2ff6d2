"""The message that reads the settings of a node."""

from typing import Any

from actors import Ask

CONFIGURATION_PATH = "configz"
CONFIGURATION_KEY = "kubeletconfig"
"""The key under which the document at ``CONFIGURATION_PATH`` has the settings."""


class ReadConfiguration(Ask[dict[str, Any]], wire_name="orchestrator.client.nodes.configuration.ReadConfiguration"):
    """Read the node's settings as a KubeletConfiguration."""
