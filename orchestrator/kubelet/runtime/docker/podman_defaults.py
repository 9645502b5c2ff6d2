"""Replaces Podman's defaults with what a container gets from containerd 2 and from Docker."""

import os
from collections.abc import Mapping
from pathlib import Path, PurePosixPath
from typing import Any

from msgspec.structs import replace

from orchestrator.kubelet.runtime.docker.parsing import InspectResult, choose_network_mode
from orchestrator.kubelet.runtime.docker.privileges import ALL
from orchestrator.kubelet.runtime.docker.specification import EngineSpec
from orchestrator.kubelet.runtime.runtime import ContainerConfig, SandboxConfig

DEFAULT_CAPABILITIES = (
    *("AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "MKNOD", "NET_BIND_SERVICE", "NET_RAW"),
    *("SETFCAP", "SETGID", "SETPCAP", "SETUID", "SYS_CHROOT"),
)
DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
TMPFS_PATHS = ("/tmp", "/var/tmp", "/run")
"""Where Podman mounts a writable tmpfs into a read-only container, unless the request has another mount there."""
SHM_BYTES = 64 * 2**20
MAX_PING_GROUP = 2**31 - 1


def override_sandbox_defaults(spec: EngineSpec, config: SandboxConfig, podman_host: Mapping[str, Any]) -> None:
    """Complete the request that creates a sandbox."""
    host = spec["HostConfig"]
    if not config.sharing.host_ipc:
        host["ShmSize"] = SHM_BYTES
    if not config.host_network:
        host["Sysctls"] = _build_network_sysctls(podman_host) | host["Sysctls"]


def _build_network_sysctls(podman_host: Mapping[str, Any]) -> dict[str, str]:
    """Let every user listen on any port and send pings. The kernel refuses a group outside the user namespace."""
    ranges = [(entry["container_id"], entry["size"]) for entry in podman_host["idMappings"]["gidmap"] or ()]
    if not ranges:  # Root, too, has only some groups in a system container.
        rows = map(str.split, Path("/proc/self/gid_map").read_text().splitlines())
        ranges = [(int(first), int(size)) for first, _, size in rows]
    last_group = min(max(first + size - 1 for first, size in ranges), MAX_PING_GROUP)
    return {"net.ipv4.ip_unprivileged_port_start": "0", "net.ipv4.ping_group_range": f"0 {last_group}"}


def write_seccomp_profile(config: ContainerConfig, folder: Path) -> ContainerConfig:
    """Podman takes the path of a profile, where Docker takes its content. Blocking."""
    file = folder / f"{config.name}.seccomp.json"
    file.write_text(config.confinement.seccomp)
    return replace(config, confinement=replace(config.confinement, seccomp=str(file)))


def override_defaults(
    spec: EngineSpec, config: ContainerConfig, sandbox: InspectResult, image_config: Mapping[str, Any]
) -> None:
    """Complete the request that creates a container."""
    host, network_mode = spec["HostConfig"], choose_network_mode(sandbox)
    # Docker shares the host name together with the network.
    host |= {"NetworkMode": network_mode, "UTSMode": network_mode, "PidsLimit": -1}
    unmasked = ALL if config.confinement.unmasked_proc else "/sys/dev/block"
    host["SecurityOpt"] = [*host.get("SecurityOpt", ()), f"unmask={unmasked}"]
    # Podman would make added capabilities effective for any user, so only root may get the defaults in this way.
    if (spec.get("User") or image_config.get("User") or "0").partition(":")[0] in ("0", "root"):
        named = {name.upper().removeprefix("CAP_") for name in (*host["CapAdd"], *host["CapDrop"])}
        host["CapAdd"] += [name for name in DEFAULT_CAPABILITIES if named.isdisjoint((name, ALL))]
    if config.read_only_root:
        volumes = [*(mount.target for mount in config.mounts), *(image_config.get("Volumes") or ())]
        host["Tmpfs"] = {
            path: "ro" for path in TMPFS_PATHS if not any(map(PurePosixPath(path).is_relative_to, volumes))
        }
    hostname = os.uname().nodename if network_mode == "host" else sandbox["Config"]["Hostname"]
    defaults = [f"PATH={DEFAULT_PATH}", f"HOSTNAME={hostname}", *(["TERM=xterm"] if config.tty else ())]
    # For a name without a value, Podman would copy the variable from its own environment.
    from_image = [entry for entry in image_config.get("Env") or () if "=" in entry]
    spec |= {"UnsetEnvAll": True, "Env": [*defaults, *from_image, *spec["Env"]]}
