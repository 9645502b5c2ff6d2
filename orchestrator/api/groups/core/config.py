"""Defaults, validation and table columns of ConfigMap, Secret and ServiceAccount."""

import base64
import json
from typing import Any

from orchestrator.api.kind_warnings import UpdateWarningRules
from orchestrator.api.strategy import Rules
from orchestrator.api.table_cells import build_name_age_row, format_object_age, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, required, too_long, validate_immutable
from orchestrator.apimachinery.meta import check_dns_subdomain
from orchestrator.apimachinery.names import check_config_key

MAX_DATA_BYTES = 1024 * 1024
_DATA = Path("data")
_DOCKER_KEYS = {"kubernetes.io/dockercfg": ".dockercfg", "kubernetes.io/dockerconfigjson": ".dockerconfigjson"}
_SSH_KEY = "ssh-privatekey"
_JSON_TYPES = {list: "array", str: "string", bool: "bool", float: "number"}
_REQUIRED_KEYS = {
    "kubernetes.io/dockercfg": (".dockercfg",),
    "kubernetes.io/dockerconfigjson": (".dockerconfigjson",),
    "kubernetes.io/ssh-auth": (_SSH_KEY,),
    "kubernetes.io/tls": ("tls.crt", "tls.key"),
}


def set_secret_defaults(obj: Object) -> None:
    if not obj.get("type"):
        obj["type"] = "Opaque"
    plain = obj.pop("stringData", None)
    if plain:
        data = obj.setdefault("data", {})
        data.update({key: base64.b64encode(value.encode()).decode() for key, value in plain.items()})


def _validate_data_keys(data: Object | None, path: Path) -> list[FieldError]:
    return [invalid(path.key(key), key, text) for key in data or () for text in check_config_key(key)]


def validate_config_map(obj: Object) -> list[FieldError]:
    data, binary = obj.get("data") or {}, obj.get("binaryData") or {}
    errors = _validate_data_keys(data, _DATA) + _validate_data_keys(binary, Path("binaryData"))
    for key in data.keys() & binary.keys():
        errors.append(invalid(_DATA.key(key), key, "duplicate of key present in binaryData"))
    size = sum(len(value.encode()) for value in data.values()) + sum(map(_compute_decoded_size, binary.values()))
    if size > MAX_DATA_BYTES:
        errors.append(too_long(Path("[]"), MAX_DATA_BYTES))
    return errors


def _compute_decoded_size(text: str) -> int:
    return len(text) * 3 // 4 - text[-2:].count("=")


def validate_secret(obj: Object) -> list[FieldError]:
    data = obj.get("data") or {}
    errors = _validate_data_keys(data, _DATA)
    if sum(map(_compute_decoded_size, data.values())) > MAX_DATA_BYTES:
        errors.append(too_long(_DATA, MAX_DATA_BYTES))
    kind = obj.get("type")
    errors.extend(required(_DATA.key(key)) for key in _REQUIRED_KEYS.get(kind or "", ()) if key not in data)
    if kind == "kubernetes.io/basic-auth" and "username" not in data and "password" not in data:
        errors.append(required(_DATA.key("username")))
        errors.append(required(_DATA.key("password")))
    if kind == "kubernetes.io/service-account-token":
        annotations = obj["metadata"].get("annotations") or {}
        if not annotations.get("kubernetes.io/service-account.name"):
            errors.append(required(Path("metadata", "annotations").key("kubernetes.io/service-account.name")))
    return errors


def _validate_credentials(obj: Object) -> list[FieldError]:
    """Validates the values that the type of a Secret requires. `validate_secret` reports those that are missing."""
    kind, data = obj.get("type") or "", obj.get("data") or {}
    if kind == "kubernetes.io/ssh-auth" and data.get(_SSH_KEY) == "":
        return [required(_DATA.key(_SSH_KEY))]
    key = _DOCKER_KEYS.get(kind)
    if key is not None and key in data and (message := _find_json_object_error(base64.b64decode(data[key]))):
        return [invalid(_DATA.key(key), "<secret contents redacted>", message)]
    return []


def _find_json_object_error(raw: bytes) -> str:
    """Why the bytes are no JSON object or null; "" if they are. All syntax errors get one of three of Go's messages."""
    text = raw.decode(errors="replace")
    try:
        value = json.loads(text, parse_int=float)
    except RecursionError:
        return "exceeded max depth"
    except json.JSONDecodeError as error:
        if error.pos >= len(text) or error.msg.startswith("Unterminated"):
            return "unexpected end of JSON input"
        context = "after top-level value" if error.msg == "Extra data" else "looking for beginning of value"
        return f"invalid character {text[error.pos]!r} {context}"
    name = _JSON_TYPES.get(type(value))
    return f"json: cannot unmarshal {name} into Go value of type map[string]interface {{}}" if name else ""


def _validate_immutable_data(new: Object, old: Object) -> list[FieldError]:
    if not old.get("immutable"):
        return []
    errors: list[FieldError] = []
    if not new.get("immutable"):
        errors.append(forbidden("immutable", "field is immutable when `immutable` is set"))
    for key in ("data", "binaryData"):
        if (new.get(key) or {}) != (old.get(key) or {}):
            errors.append(forbidden(key, "field is immutable when `immutable` is set"))
    return errors


def _validate_secret_update(new: Object, old: Object) -> list[FieldError]:
    errors = validate_immutable("type", new.get("type"), old.get("type")) + _validate_immutable_data(new, old)
    unchanged = (new.get("type"), new.get("data")) == (old.get("type"), old.get("data"))
    return errors if unchanged else errors + _validate_credentials(new)


def _inherit_secret_type(new: Object, old: Object) -> None:
    if not new.get("type"):
        new["type"] = old.get("type")


def _build_config_map_row(obj: Object, now: float) -> list[Any]:
    return [name_of(obj), len(obj.get("data") or ()) + len(obj.get("binaryData") or ()), format_object_age(obj, now)]


def _build_secret_row(obj: Object, now: float) -> list[Any]:
    return [name_of(obj), obj.get("type", ""), len(obj.get("data") or ()), format_object_age(obj, now)]


def _strip_secret_references(obj: Object) -> None:
    """Removes everything but the name from the references to Secrets."""
    for secret in obj.get("secrets") or ():
        for key in [key for key in secret if key != "name"]:
            del secret[key]


def _collect_service_account_warnings(new: Object, old: Object | None = None) -> list[str]:
    key = "kubernetes.io/enforce-mountable-secrets"
    if key not in (new["metadata"].get("annotations") or ()) or (
        old and key in (old["metadata"].get("annotations") or ())
    ):
        return []
    text = "deprecated in v1.32+; prefer separate namespaces to isolate access to mounted secrets"
    return [f"metadata.annotations[{key}]: {text}"]


RULES = (
    Rules(
        group="",
        kind="ConfigMap",
        check=validate_config_map,
        check_update=_validate_immutable_data,
        columns=parse_columns("Name", "Data", "Age"),
        row=_build_config_map_row,
    ),
    Rules(
        group="",
        kind="Secret",
        default=set_secret_defaults,
        on_update=_inherit_secret_type,
        check=validate_secret,
        check_new=_validate_credentials,
        check_update=_validate_secret_update,
        selectable_fields=lambda obj: {"type": obj.get("type") or ""},
        columns=parse_columns("Name", "Type", "Data", "Age"),
        row=_build_secret_row,
    ),
    UpdateWarningRules(
        group="",
        kind="ServiceAccount",
        warn=_collect_service_account_warnings,
        warn_update=_collect_service_account_warnings,
        on_create=_strip_secret_references,
        on_update=lambda new, old: _strip_secret_references(new),
        name_rule=check_dns_subdomain,
        columns=parse_columns("Name", "Age"),
        row=build_name_age_row,
    ),
)
