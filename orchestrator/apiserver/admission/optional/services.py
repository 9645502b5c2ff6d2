"""DenyServiceExternalIPs: a Service can keep or lose its external addresses, but gets no new ones."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.writes.write import Write


def deny_new_external_ips(write: Write) -> None:
    if _get_external_ips(write.new) - _get_external_ips(write.old):
        raise write.forbidden("Use of external IPs is denied by admission control")


def _get_external_ips(service: Object | None) -> set[str]:
    return set(((service or {}).get("spec") or {}).get("externalIPs") or ())
