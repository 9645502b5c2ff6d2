"""Validation of the kinds of ``networking.k8s.io``."""

import re
from collections.abc import Callable

from orchestrator.api.pod.container_validation import validate_port_number_or_name
from orchestrator.apimachinery.addresses import parse_network, validate_cidr, validate_ip
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    IMMUTABLE,
    FieldError,
    Path,
    forbidden,
    invalid,
    not_supported,
    required,
    too_long,
    validate_immutable,
    validate_immutable_without_value,
)
from orchestrator.apimachinery.names import (
    check_dns_label,
    check_dns_subdomain,
    check_path_segment,
    check_port_number,
    check_wildcard_subdomain,
    format_regex_error,
)
from orchestrator.apimachinery.selectors import validate_label_selector

_SPEC = Path("spec")
_PATH_TYPES = ("Exact", "ImplementationSpecific", "Prefix")
_PROTOCOLS = ("TCP", "UDP", "SCTP")
_DIRECTIONS = ("Ingress", "Egress")
_SCOPES = ("Cluster", "Namespace")
_BAD_IN_PATHS = ("//", "/./", "/../", "%2f", "%2F")
_BAD_AT_END = ("/..", "/.")
_NOT_AN_ADDRESS = "must be a DNS name, not an IP address"
_CLASS_ANNOTATION = "kubernetes.io/ingress.class"
MAX_CONTROLLER = 250
"""The maximum length in bytes of an IngressClass's controller name."""
_HTTP_PATH = r"[A-Za-z0-9/\-._~%!$&'()*+,;=:]+"


def validate_ingress(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors: list[FieldError] = []
    if not spec.get("rules") and spec.get("defaultBackend") is None:
        text = "either `defaultBackend` or `rules` must be specified"
        errors.append(invalid(_SPEC, spec.get("rules"), text))
    if spec.get("defaultBackend") is not None:
        _validate_backend(spec["defaultBackend"], _SPEC.child("defaultBackend"), errors)
    for position, rule in enumerate(spec.get("rules") or ()):
        _validate_ingress_rule(rule, _SPEC.child("rules").index(position), errors)
    for position, tls in enumerate(spec.get("tls") or ()):
        path = _SPEC.child("tls").index(position)
        for number, host in enumerate(tls.get("hosts") or ()):
            errors.extend(_validate_host(host, path.child("hosts").index(number)))
        errors.extend(_validate_optional_name(tls, "secretName", path, check_dns_subdomain))
    errors.extend(_validate_optional_name(spec, "ingressClassName", _SPEC, check_dns_subdomain))
    return errors


def validate_ingress_update(new: Object, old: Object) -> list[FieldError]:
    """Refuses an empty class name, unless an earlier release has stored it."""
    name, old_name = ((obj.get("spec") or {}).get("ingressClassName") for obj in (new, old))
    if name != "" or old_name == "":
        return []
    return [invalid(_SPEC.child("ingressClassName"), name, text) for text in check_dns_subdomain(name)]


def validate_new_ingress(obj: Object) -> list[FieldError]:
    """Validates that ``ingressClassName`` is not empty, and equals the legacy class annotation if both are set."""
    errors = validate_ingress_update(obj, {})
    annotation = (obj["metadata"].get("annotations") or {}).get(_CLASS_ANNOTATION)
    name = (obj.get("spec") or {}).get("ingressClassName")
    if None in (annotation, name) or annotation == name:
        return errors
    text = "must match `ingressClassName` when both are specified"
    return [*errors, invalid(Path("annotations").child(_CLASS_ANNOTATION), annotation, text)]


def validate_ingress_status(new: Object, old: Object) -> list[FieldError]:
    errors: list[FieldError] = []
    status = new.get("status") or {}
    for position, ingress in enumerate((status.get("loadBalancer") or {}).get("ingress") or ()):
        path = Path("status", "loadBalancer").child("ingress").index(position)
        if ingress.get("ip"):
            errors.extend(validate_ip(path.child("ip"), ingress["ip"]))
        host = ingress.get("hostname")
        if host:
            errors.extend(invalid(path.child("hostname"), host, text) for text in check_dns_subdomain(host))
            if not validate_ip(path, host):
                errors.append(invalid(path.child("hostname"), host, _NOT_AN_ADDRESS))
    return errors


def _validate_optional_name(holder: Object, key: str, path: Path, rule: Callable[[str], list[str]]) -> list[FieldError]:
    """The errors in an optional name."""
    name = holder.get(key)
    return [invalid(path.child(key), name, text) for text in rule(name)] if name else []


def _validate_host(host: str, path: Path) -> list[FieldError]:
    messages = check_wildcard_subdomain(host) if "*" in host else check_dns_subdomain(host)
    return [invalid(path, host, text) for text in messages]


def _validate_ingress_rule(rule: Object, path: Path, errors: list[FieldError]) -> None:
    host = rule.get("host")
    if host:
        if not validate_ip(path, host):
            errors.append(invalid(path.child("host"), host, _NOT_AN_ADDRESS))
        errors.extend(_validate_host(host, path.child("host")))
    http = rule.get("http")
    if http is None:
        return
    if not http.get("paths"):
        errors.append(required(path.child("http", "paths")))
    for position, http_path in enumerate(http.get("paths") or ()):
        _validate_http_path(http_path, path.child("http", "paths").index(position), errors)


def _validate_http_path(http_path: Object, path: Path, errors: list[FieldError]) -> None:
    kind, text = http_path.get("pathType"), http_path.get("path") or ""
    if kind is None:
        errors.append(required(path.child("pathType"), "pathType must be specified"))
        return
    if kind not in _PATH_TYPES:
        errors.append(not_supported(path.child("pathType"), kind, _PATH_TYPES))
    elif (kind != "ImplementationSpecific" or text) and not text.startswith("/"):
        errors.append(invalid(path.child("path"), text, "must be an absolute path"))
    if kind in ("Exact", "Prefix"):
        messages = [f"must not contain '{bad}'" for bad in _BAD_IN_PATHS if bad in text]
        messages += [f"cannot end with '{bad}'" for bad in _BAD_AT_END if text.endswith(bad)]
        errors.extend(invalid(path.child("path"), text, message) for message in messages)
    _validate_backend(http_path.get("backend") or {}, path.child("backend"), errors)


def _validate_backend(backend: Object, path: Path, errors: list[FieldError]) -> None:
    service, resource = backend.get("service"), backend.get("resource")
    if service is not None and resource is not None:
        errors.append(invalid(path, "", "cannot set both resource and service backends"))
    elif resource is not None:
        errors.extend(_validate_typed_reference(resource, path.child("resource")))
    elif service is None:
        errors.append(invalid(path, "", "resource or service backend is required"))
    else:
        _validate_service_backend(service, path, errors)


def _validate_service_backend(service: Object, path: Path, errors: list[FieldError]) -> None:
    name = service.get("name")
    if not name:
        errors.append(required(path.child("service", "name")))
    else:
        errors.extend(invalid(path.child("service", "name"), name, text) for text in check_dns_label(name))
    port = service.get("port") or {}
    if port.get("name") and port.get("number"):
        errors.append(invalid(path, "", "cannot set both port name & port number"))
    elif port.get("name"):
        errors.extend(validate_port_number_or_name(port["name"], path.child("service", "port", "name")))
    elif port.get("number"):
        errors.extend(validate_port_number_or_name(port["number"], path.child("service", "port", "number")))
    else:
        errors.append(required(path, "port name or number is required"))


def _validate_typed_reference(reference: Object, path: Path) -> list[FieldError]:
    """Validates a reference by API group, kind and name."""
    group = reference.get("apiGroup")
    errors = (
        [] if group is None else [invalid(path.child("apiGroup"), group, text) for text in check_dns_subdomain(group)]
    )
    for key in ("kind", "name"):
        errors.extend(
            _validate_optional_name(reference, key, path, check_path_segment)
            if reference.get(key)
            else [required(path.child(key))]
        )
    return errors


def validate_network_policy(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = validate_label_selector(spec.get("podSelector"), _SPEC.child("podSelector"))
    for direction, peers in (("ingress", "from"), ("egress", "to")):
        for position, rule in enumerate(spec.get(direction) or ()):
            path = _SPEC.child(direction).index(position)
            for number, port in enumerate(rule.get("ports") or ()):
                _validate_policy_port(port, path.child("ports").index(number), errors)
            for number, peer in enumerate(rule.get(peers) or ()):
                _validate_policy_peer(peer, path.child(peers).index(number), errors)
    kinds = spec.get("policyTypes") or ()
    if len(kinds) > len(_DIRECTIONS):
        errors.append(invalid(_SPEC.child("policyTypes"), kinds, "may not specify more than two policyTypes"))
        return errors
    for position, kind in enumerate(kinds):
        if kind not in _DIRECTIONS:
            errors.append(not_supported(_SPEC.child("policyTypes").index(position), kind, _DIRECTIONS))
    return errors


def _validate_policy_port(port: Object, path: Path, errors: list[FieldError]) -> None:
    if port.get("protocol") not in _PROTOCOLS:
        errors.append(not_supported(path.child("protocol"), port.get("protocol"), _PROTOCOLS))
    number, end = port.get("port"), port.get("endPort")
    if number is not None:
        errors.extend(validate_port_number_or_name(number, path.child("port")))
    if end is None:
        return
    if isinstance(number, int):
        messages = ["must be greater than or equal to `port`"] if end < number else []
        messages += check_port_number(end)
    else:
        messages = [f"may not be specified when `port` is {'not specified' if number is None else 'non-numeric'}"]
    errors.extend(invalid(path.child("endPort"), end, message) for message in messages)


def _validate_policy_peer(peer: Object, path: Path, errors: list[FieldError]) -> None:
    for key in ("podSelector", "namespaceSelector"):
        errors.extend(validate_label_selector(peer.get(key), path.child(key)))
    block = peer.get("ipBlock")
    present = [key for key in ("podSelector", "namespaceSelector", "ipBlock") if peer.get(key) is not None]
    if block is not None:
        _validate_ip_block(block, path.child("ipBlock"), errors)
    if not present:
        errors.append(required(path, "must specify a peer"))
    elif block is not None and len(present) > 1:
        errors.append(forbidden(path, "may not specify both ipBlock and another peer"))


def _validate_ip_block(block: Object, path: Path, errors: list[FieldError]) -> None:
    cidr = block.get("cidr") or ""
    if not cidr:
        errors.append(required(path.child("cidr")))
        return
    errors.extend(validate_cidr(path.child("cidr"), cidr))
    network = parse_network(cidr)
    for position, text in enumerate(block.get("except") or ()):
        except_path = path.child("except").index(position)
        errors.extend(validate_cidr(except_path, text))
        excluded = parse_network(text)
        if network is None or excluded is None:
            continue
        inside = excluded.version == network.version and excluded.network_address in network
        if not inside or excluded.prefixlen <= network.prefixlen:
            errors.append(invalid(except_path, text, "must be a strict subset of `cidr`"))


def validate_ingress_class(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    path, controller = _SPEC.child("controller"), spec.get("controller") or ""
    errors = [too_long(path, MAX_CONTROLLER)] if len(controller.encode()) > MAX_CONTROLLER else []
    errors.extend(_validate_domain_prefixed_path(controller, path) if controller else [required(path)])
    parameters = spec.get("parameters")
    if parameters is not None:
        errors.extend(_validate_class_parameters(parameters, _SPEC.child("parameters")))
    return errors


def _validate_domain_prefixed_path(text: str, path: Path) -> list[FieldError]:
    host, _, rest = text.partition("/")
    if not host or not rest:
        return [invalid(path, text, 'must be a domain-prefixed path (such as "acme.io/foo")')]
    errors = [invalid(path, host, message) for message in check_dns_subdomain(host)]
    if not re.fullmatch(_HTTP_PATH, rest):
        errors.append(invalid(path, rest, format_regex_error("Invalid path", _HTTP_PATH)))
    return errors


def _validate_class_parameters(parameters: Object, path: Path) -> list[FieldError]:
    errors = _validate_typed_reference(parameters, path)
    scope, namespace = parameters.get("scope"), parameters.get("namespace")
    if scope not in _SCOPES:
        errors.append(not_supported(path.child("scope"), scope, _SCOPES))
    elif scope == "Cluster" and namespace is not None:
        errors.append(forbidden(path.child("namespace"), "`parameters.scope` is set to 'Cluster'"))
    elif scope == "Namespace" and namespace is None:
        errors.append(required(path.child("namespace"), "`parameters.scope` is set to 'Namespace'"))
    elif scope == "Namespace":
        errors.extend(invalid(path.child("namespace"), namespace, text) for text in check_dns_label(namespace))
    return errors


def validate_ingress_class_update(new: Object, old: Object) -> list[FieldError]:
    after, before = ((obj.get("spec") or {}).get("controller") or "" for obj in (new, old))
    return validate_immutable(_SPEC.child("controller"), after, before)


def validate_ip_address(obj: Object) -> list[FieldError]:
    parent = (obj.get("spec") or {}).get("parentRef")
    path = _SPEC.child("parentRef")
    if parent is None:
        return [required(path)]
    errors = _validate_optional_name(parent, "group", path, check_dns_subdomain)
    for key in ("resource", "name"):
        errors.extend(
            _validate_optional_name(parent, key, path, check_path_segment)
            if parent.get(key)
            else [required(path.child(key))]
        )
    return errors + _validate_optional_name(parent, "namespace", path, check_path_segment)


def validate_ip_address_update(new: Object, old: Object) -> list[FieldError]:
    after, before = ((obj.get("spec") or {}).get("parentRef") for obj in (new, old))
    return validate_immutable_without_value(_SPEC.child("parentRef"), after, before)


def validate_ip_address_name(name: str) -> list[str]:
    """Validates that the name of an IPAddress is an IP address in canonical form."""
    return [error.detail for error in validate_ip(Path("name"), name, canonical=True)]


def validate_service_cidr(obj: Object) -> list[FieldError]:
    ranges, path = (obj.get("spec") or {}).get("cidrs") or [], _SPEC.child("cidrs")
    if not ranges:
        return [required(path, "at least one CIDR required")]
    if len(ranges) > 2:
        return [invalid(path, {"cidrs": ranges}, "may only hold up to 2 values")]
    errors = [
        error
        for position, text in enumerate(ranges)
        for error in validate_cidr(path.index(position), text, canonical=True)
    ]
    versions = [network.version for network in map(parse_network, ranges) if network is not None]
    if len(versions) == 2 and versions[0] == versions[1]:
        text = "may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/64"
        errors.append(invalid(path, ranges, text))
    return errors


def validate_service_cidr_update(new: Object, old: Object) -> list[FieldError]:
    """A second range, of the other IP family, may be added; no range may change."""
    after, before = ((obj.get("spec") or {}).get("cidrs") or [] for obj in (new, old))
    path = _SPEC.child("cidrs")
    if len(after) != len(before) and (len(before), len(after)) != (1, 2):
        return [invalid(path, after, IMMUTABLE)]
    return ([] if len(after) == len(before) else validate_service_cidr(new)) + [
        invalid(path.index(position), text, IMMUTABLE)
        for position, (text, old_text) in enumerate(zip(after, before, strict=False))
        if text != old_text
    ]
