"""Validation of Endpoints."""

from orchestrator.apimachinery.addresses import ADDRESS_TEXT, CACHE_SIZE, validate_endpoint_ip, validate_ip
from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid, not_supported, required
from orchestrator.apimachinery.names import check_dns_label, check_dns_subdomain, check_label_key, check_port_number

PROTOCOLS = ("SCTP", "TCP", "UDP")
_SUBSETS = Path("subsets")


def validate_endpoints(obj: Object) -> list[FieldError]:
    errors: list[FieldError] = []
    for position, subset in enumerate(obj.get("subsets") or ()):
        path = _SUBSETS.index(position)
        if not subset.get("addresses") and not subset.get("notReadyAddresses"):
            errors.append(required(path, "must specify `addresses` or `notReadyAddresses`"))
        for key in ("addresses", "notReadyAddresses"):
            for number, address in enumerate(subset.get(key) or ()):
                if not _is_valid_address(address.get("ip"), address.get("hostname"), address.get("nodeName")):
                    _validate_address(address, path.child(key).index(number), errors)
        ports = subset.get("ports") or ()
        for number, port in enumerate(ports):
            _validate_port(port, path.child("ports").index(number), errors, is_named=len(ports) > 1)
    return errors


@bounded_cache(CACHE_SIZE)
def _is_valid_address(ip: str | None, hostname: str | None, node_name: str | None) -> bool:
    """Each update of a large object repeats nearly all of its addresses."""
    errors: list[FieldError] = []
    _validate_address({"ip": ip, "hostname": hostname, "nodeName": node_name}, _SUBSETS, errors)
    return not errors


def _validate_address(address: Object, path: Path, errors: list[FieldError]) -> None:
    ip = address.get("ip") or ""
    ip_path = path.child("ip")
    if ip_errors := validate_ip(ip_path, ip) or validate_endpoint_ip(ip_path, ip):
        errors.extend(ip_errors)
        if ip_errors[0].detail == ADDRESS_TEXT:  # upstream parses the address twice, and reports both failures
            errors.append(invalid(ip_path, ip, "must be a valid IP address"))
    for key, rule in (("hostname", check_dns_label), ("nodeName", check_dns_subdomain)):
        name = address.get(key)
        if name is not None:
            errors.extend(invalid(path.child(key), name, text) for text in rule(name))


def _validate_port(port: Object, path: Path, errors: list[FieldError], *, is_named: bool) -> None:
    name, number = port.get("name") or "", port.get("port") or 0
    if is_named and not name:
        errors.append(required(path.child("name")))
    elif name:
        errors.extend(invalid(path.child("name"), name, text) for text in check_dns_label(name))
    errors.extend(invalid(path.child("port"), number, text) for text in check_port_number(number))
    if port.get("protocol") not in PROTOCOLS:
        errors.append(not_supported(path.child("protocol"), port.get("protocol"), PROTOCOLS))
    application = port.get("appProtocol")
    if application is not None:
        errors.extend(invalid(path.child("appProtocol"), application, text) for text in check_label_key(application))
