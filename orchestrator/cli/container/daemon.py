"""The container and the volume of one cluster. All methods raise ``EngineError`` if the engine does not answer."""

import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import fields
from pathlib import Path

from orchestrator.cli.container.engine import Engine, EngineError
from orchestrator.cli.container.record import ContainerRecord, load_record
from orchestrator.daemon import datadir
from orchestrator.daemon.datadir import DaemonRecord
from orchestrator.kubelet.runtime.docker.address import EngineAddress

VOLUME_PATH = "/var/lib/podium"
DATA_DIR = f"{VOLUME_PATH}/cluster"
PORTS_LABEL = "podium.dev/published-ports"
"""The label by which a new cluster avoids the ports of stopped clusters."""
STOP_SECONDS = 90
"""How long the engine waits for the container: the pods' 60 seconds, and the time to remove the pods."""
RUNNING = "running"


class DaemonContainer:
    """The daemon of ``data_dir`` on the engine that ``record`` names."""

    def __init__(self, data_dir: Path, record: ContainerRecord) -> None:
        self.data_dir = data_dir
        self.record = record
        self.engine = Engine(EngineAddress(record.engine_url, record.engine_context))
        self.name = record.name

    @classmethod
    def load(cls, data_dir: Path) -> DaemonContainer:
        data_dir = data_dir.expanduser().absolute()
        return cls(data_dir, load_record(data_dir))

    def describe(self) -> str:
        return f"container {self.name} on {self.record.engine_url}"

    def query_state(self) -> str:
        """The engine's word for the container's state, such as ``running``; "" if there is no container."""
        lines = self.engine.query("ps", "--all", f"--filter=name={self.name}", "--format={{.Names}} {{.State}}")
        return next((line.split()[1] for line in lines if line.split()[0] == self.name), "")

    def has_volume(self) -> bool:
        return self.name in self.engine.query("volume", "ls", "--quiet", f"--filter=name={self.name}")

    def has_lost_volume(self) -> bool:
        """Whether the cluster has run, but the engine no longer has its data."""
        return (self.data_dir / datadir.ADMIN_KUBECONFIG).exists() and not self.has_volume()

    def create(self, arguments: Sequence[str], privilege_options: Sequence[str]) -> None:
        """Create the container, and the volume if there is none. ``arguments`` are those of ``podium``."""
        ports = self.record.ports
        self.engine.run(
            *("create", f"--name={self.name}", "--hostname=podium", "--cgroupns=private", *privilege_options),
            *(f"--volume={self.name}:{VOLUME_PATH}", "--tmpfs=/run:exec", f"--stop-timeout={STOP_SECONDS}"),
            *("--log-driver=json-file", "--log-opt=max-size=10m"),
            f"--label={PORTS_LABEL}={' '.join(map(str, ports.list_ports()))}",
            *ports.format_publish_options(),
            *(self.record.image, *arguments),
        )

    def remove(self) -> None:
        """Remove the container, but not the volume."""
        if self.query_state():
            self.engine.run("rm", "--force", self.name)

    def set_restart_policy(self, policy: str) -> None:
        self.engine.run("update", f"--restart={policy}", self.name)

    def stop(self, down_options: Sequence[str] = ()) -> Iterator[str]:
        """Run ``podium down`` in the container, yield its progress, and stop the container."""
        self.set_restart_policy("no")
        with suppress(EngineError):  # The command ends with the container, possibly before it has finished.
            lines = self.engine.stream("exec", self.name, "podium", "down", *down_options)
            yield from (line.partition(" · ")[0] for line in lines if "pods" in line and line[0].isdigit())
        self.engine.run("stop", self.name)

    def read_daemon_record(self) -> DaemonRecord | None:
        """The record of the daemon in the container; None unless its API answers."""
        try:
            stored = json.loads(self._read_file(datadir.record_path(Path()).name))
        except EngineError, ValueError:
            return None
        names = {field.name for field in fields(DaemonRecord)}  # The daemon may be newer than this command.
        values = {name: value for name, value in stored.items() if name in names}
        values["url"] = self.record.ports.api_url
        return DaemonRecord(**values)

    def copy_kubeconfig(self) -> None:
        """Update the kubeconfigs on this machine with the current credentials and the published address."""
        from orchestrator.daemon.kubeconfig_files import publish_kubeconfig

        kubeconfig = json.loads(self._read_file(datadir.ADMIN_KUBECONFIG))
        for entry in kubeconfig["clusters"]:
            entry["cluster"]["server"] = self.record.ports.api_url
        publish_kubeconfig(self.data_dir, json.dumps(kubeconfig))

    def stream_log(self, log_options: Sequence[str] = ()) -> Iterator[str]:
        """Yield the lines of the daemon's log. A temporary container reads the volume, so the daemon need not run."""
        return self.engine.stream(
            *("run", "--rm", "--network=none", "--no-healthcheck", f"--volumes-from={self.name}:ro"),
            *(self.record.image, "logs", "--daemon", *log_options),
        )

    def _read_file(self, name: str) -> str:
        return "\n".join(self.engine.query("exec", self.name, "cat", f"{DATA_DIR}/{name}"))


def find_privilege_options(engine: Engine, image: str) -> list[str]:
    """The options for a container with all the capabilities that ``engine`` has.

    Docker before 23 cannot start a privileged container if the engine lacks a capability, as a nested engine may.
    """
    from orchestrator.kubelet.runtime.docker.privileges import CAPS_ERROR_TEXT, PRINT_BOUNDING_SET, missing_capabilities

    probe = ("run", "--rm", "--network=none", "--no-healthcheck", "--entrypoint=")
    try:
        engine.run(*probe, "--privileged", image, "true")
    except EngineError as error:
        if CAPS_ERROR_TEXT not in error.reason:
            raise
        withheld = missing_capabilities(int(engine.run(*probe, "--pid=host", image, *PRINT_BOUNDING_SET), 16))
        return [
            *("--cap-add=ALL", *(f"--cap-drop={name}" for name in withheld), "--device-cgroup-rule=a *:* rwm"),
            *(f"--security-opt={name}=unconfined" for name in ("seccomp", "apparmor", "systempaths")),
        ]
    return ["--privileged"]


def list_reserved_ports(engine: Engine) -> set[int]:
    """The published ports of all clusters on ``engine``, whether they run or not."""
    lines = engine.query("ps", "--all", f"--filter=label={PORTS_LABEL}", f'--format={{{{.Label "{PORTS_LABEL}"}}}}')
    return {int(word) for line in lines for word in line.split() if word.isdecimal()}
