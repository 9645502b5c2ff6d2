"""The security profiles of a container: seccomp, AppArmor, SELinux and the masked paths of ``/proc``."""

from pathlib import Path

from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Confinement

UNCONFINED = "unconfined"
SELINUX_PARTS = ("user", "role", "type", "level")


def read_confinement(security: Object, profiles: Path, *, seccomp_default: bool = True) -> Confinement:
    """Read the profiles from a container's effective security context, ``security``.

    ``profiles`` holds the files of seccomp profiles by name.

    Without a seccomp profile the default of the runtime applies if ``seccomp_default`` is set. Raises
    ``RuntimeFailure`` for a missing profile.
    """
    seccomp, apparmor = security.get("seccompProfile") or {}, security.get("appArmorProfile") or {}
    return Confinement(
        seccomp=_load_seccomp_profile(seccomp, profiles) if seccomp or seccomp_default else UNCONFINED,
        apparmor=_apparmor_profile_name(apparmor),
        selinux=read_selinux_options(security),
        unmasked_proc=security.get("procMount") == "Unmasked",
    )


def read_selinux_options(security: Object) -> tuple[str, ...]:
    """The SELinux options in the security context of a pod or a container."""
    options = security.get("seLinuxOptions") or {}
    return tuple(f"{part}:{options[part]}" for part in SELINUX_PARTS if options.get(part))


def _load_seccomp_profile(profile: Object, profiles: Path) -> str:
    if profile.get("type") != "Localhost":
        return UNCONFINED if profile.get("type") == "Unconfined" else ""
    name = profile.get("localhostProfile") or ""
    file = profiles / name
    if name.startswith("/") or ".." in Path(name).parts:
        raise RuntimeFailure("CreateContainerError", f"expected a seccomp profile below {profiles}, found {name!r}")
    try:
        return file.read_text()
    except (OSError, UnicodeDecodeError) as failure:
        text = f"cannot load seccomp profile {str(file)!r}: {failure}"
        raise RuntimeFailure("CreateContainerError", text) from failure


def _apparmor_profile_name(profile: Object) -> str:
    if profile.get("type") == "Localhost":
        return str(profile.get("localhostProfile") or "")
    return UNCONFINED if profile.get("type") == "Unconfined" else ""
