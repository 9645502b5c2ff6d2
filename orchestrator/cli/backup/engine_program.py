"""The program that reads volumes and sets their owners as root of a container. ``engine`` starts it.

The container has only the standard library and the modules in ``engine.PROGRAM_MODULES``.
"""

import json
import os
import sys
from pathlib import Path
from typing import Any

from orchestrator.cli.backup.attributes import (
    IDENTITY,
    FileAttributes,
    IdMaps,
    apply_attributes,
    find_container_id,
    read_id_maps,
    translate_owners,
)
from orchestrator.cli.backup.errors import BackupError
from orchestrator.cli.backup.packing import pack_unchanged_volumes


def main(request_file: str) -> None:
    """Perform the request. After a failure, the last line of the output is the reason."""
    sys.stderr = sys.stdout
    request: dict[str, Any] = json.loads(Path(request_file).read_bytes())
    id_maps = read_id_maps()
    if json.dumps(id_maps) == json.dumps(request["callerMaps"]):  # The engine is in the caller's user namespace.
        id_maps = IDENTITY, IDENTITY
    try:
        if "volumes" in request:
            _send_volumes(request["volumes"], request["pipe"], id_maps)
        else:
            entries = [FileAttributes(*row) for row in request["entries"]]
            if author := request["author"]:
                entries = translate_owners(entries, lambda i, number: find_container_id(id_maps[i], number, author[i]))
            apply_attributes(Path(request["root"]), entries)
    except (BackupError, OSError) as error:
        sys.exit(str(error))


def _send_volumes(volumes: dict[str, str], pipe: str, id_maps: IdMaps) -> None:
    """Write a line with the maps, and then the members of the archive."""
    descriptor = os.open(pipe, os.O_WRONLY | os.O_NONBLOCK)  # Fails instead of waiting if the caller has ended.
    os.set_blocking(descriptor, True)
    with open(descriptor, "wb") as file:
        file.write(f"{json.dumps(id_maps)}\n".encode())
        file.writelines(pack_unchanged_volumes({name: Path(directory) for name, directory in volumes.items()}))
