"""A Docker engine for a machine of a test. It has the machine's network, and its own mount and PID namespaces."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from tests.e2e import images
from tests.e2e.binaries import skip_unavailable
from tests.e2e.machines import Machine
from tests.e2e.separate_engine import ENGINE_SCRIPT, remove_cgroups
from tests.support.polling import block_until


@contextlib.contextmanager
def start_machine_engine(machine: Machine) -> Iterator[Machine]:
    """Yield the machine, whose programs now use an engine with ``images.IMAGE``."""
    if not all(map(shutil.which, ("dockerd", "docker", "tini"))) or not images.BUSYBOX.exists():
        skip_unavailable("no dockerd or no static busybox (Debian: docker.io, busybox-static)")
    with tempfile.TemporaryDirectory(prefix="engine-") as folder:  # The path of a socket must be short.
        url, config = f"unix://{folder}/docker.sock", Path(folder, "daemon.json")
        settings = {"hosts": [url], "data-root": f"{folder}/data", "cgroup-parent": f"/{machine.name}"}
        config.write_text(json.dumps(settings | {"log-level": "error"}))
        # ``ip netns exec`` would hide the control groups.
        enter = ["nsenter", f"--net=/run/netns/{machine.name}"]
        unshare = ["unshare", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]
        server = subprocess.Popen([*enter, *unshare, "tini", "--", "sh", "-ec", ENGINE_SCRIPT, str(config)])
        try:
            docker = ["docker", "--host", url]
            block_until(
                lambda: not subprocess.run([*docker, "info"], capture_output=True).returncode, timeout_seconds=120
            )
            archive = images.build_busybox_archive()
            subprocess.run([*docker, "import", "-", images.IMAGE], input=archive, check=True, capture_output=True)
            yield replace(machine, docker_host=url)
        finally:
            for child in Path(f"/proc/{server.pid}/task/{server.pid}/children").read_text().split():
                os.kill(int(child), signal.SIGKILL)  # The end of its first process ends the whole PID namespace.
            server.wait(60)
            block_until(lambda: remove_cgroups(machine.name), retry_on=(OSError,))
