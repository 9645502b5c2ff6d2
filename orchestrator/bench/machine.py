"""The facts about this machine that every report includes."""

import os
import platform
from typing import Any


def describe_machine() -> dict[str, Any]:
    return {
        "cores": os.cpu_count(),
        "load_average": [round(load, 1) for load in os.getloadavg()] if hasattr(os, "getloadavg") else [],
        "python": platform.python_version(),
        "system": platform.platform(),
    }
