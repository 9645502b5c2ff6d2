"""Reads and writes the section ``ingress`` of the configuration file."""

from dataclasses import dataclass
from typing import Any

from orchestrator.api.ingress import BORROWED_CLASSES
from orchestrator.cluster.errors import ConfigError

PORT_NAMES = ("httpPort", "httpsPort")


@dataclass(frozen=True, slots=True)
class IngressSettings:
    classes: tuple[str, ...] = ()
    ports: tuple[int, int] = (0, 0)
    """The HTTP port and the HTTPS port. 0 lets the router choose."""
    enabled: bool = True
    fallback: bool = False

    def to_document(self) -> dict[str, Any]:
        section: dict[str, Any] = {"classes": list(self.classes), **dict(zip(PORT_NAMES, self.ports, strict=True))}
        section["fallback"] = self.fallback
        return {name: value for name, value in section.items() if value} | ({} if self.enabled else {"enabled": False})


def parse_ingress_settings(section: dict[str, Any]) -> IngressSettings:
    """Raises ``ConfigError``."""
    for name, value in section.items():
        if name == "classes":
            if not isinstance(value, list) or any(entry not in BORROWED_CLASSES for entry in value):
                raise ConfigError("ingress.classes", f"expected a list with nginx, traefik or both, found {value!r}")
        elif name == "enabled":
            if not isinstance(value, bool):
                raise ConfigError("ingress.enabled", f"expected true or false, found {value!r}")
            if not value and len(section) > 1:
                raise ConfigError("ingress.enabled", "expected no classes or ports for a router that is off")
        elif name == "fallback":
            if not isinstance(value, bool) or (value and section.get("classes")):
                raise ConfigError("ingress.fallback", f"expected false, or true without classes, found {value!r}")
        elif name not in PORT_NAMES:
            raise ConfigError(
                f"ingress.{name}", "no such setting; there are classes, enabled, fallback, httpPort, httpsPort"
            )
        elif type(value) is not int or not 0 < value < 2**16:
            raise ConfigError(f"ingress.{name}", f"expected a port from 1 to 65535, found {value!r}")
    http, https = (section.get(name, 0) for name in PORT_NAMES)
    if http and http == https:
        raise ConfigError("ingress.httpsPort", f"expected another port than httpPort, found {https}")
    return IngressSettings(
        tuple(section.get("classes", ())), (http, https), section.get("enabled", True), section.get("fallback", False)
    )
