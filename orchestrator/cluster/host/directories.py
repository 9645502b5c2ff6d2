"""Where clusters keep their files unless the user names a directory."""

import os
from pathlib import Path


def default_data_dir() -> Path:
    """The default data directory: ``$PODIUM_DATA_DIR`` or ``~/.podium``."""
    return Path(os.environ.get("PODIUM_DATA_DIR") or Path.home() / ".podium")
