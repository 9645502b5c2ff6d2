"""Defaults, validation and table columns of ``storage.k8s.io``."""

from typing import Any

from orchestrator.api.groups.core.claim_validation import validate_access_modes
from orchestrator.api.groups.core.persistent_sources import validate_volume_source
from orchestrator.api.kind_warnings import DEPRECATED_NODE_LABELS, UpdateWarningRules, warn_deprecated_label_keys
from orchestrator.api.strategy import Rules, no_op, setdefault, spec_changed, with_zero_values
from orchestrator.api.table_cells import UNSET, format_object_age, name_of, parse_columns
from orchestrator.api.value_validation import validate_driver_name
from orchestrator.apimachinery.display.tables import Column
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    IMMUTABLE,
    FieldError,
    Path,
    duplicate,
    enumerate_repeats,
    forbidden,
    invalid,
    not_supported,
    required,
    too_long,
    validate_immutable,
    validate_immutable_without_value,
)
from orchestrator.apimachinery.names import check_dns_subdomain, check_label_key
from orchestrator.apimachinery.quantity import compare_quantities
from orchestrator.apimachinery.selectors import validate_label_selector

GROUP = "storage.k8s.io"
_DEFAULT_CLASS = (
    "storageclass.kubernetes.io/is-default-class",
    "storageclass.beta.kubernetes.io/is-default-class",
)
_RECLAIM = ("Delete", "Retain")
_GROUP_POLICIES = ("File", "None", "ReadWriteOnceWithFSType")
_LIFECYCLES = ("Persistent", "Ephemeral")
MIN_PERIOD_SECONDS = 10
MAX_NODE_ID = 256
MAX_PARAMETERS = 512
MAX_MAP_BYTES = 256 * 1024
"""The maximum size of the keys and values of a class's parameters, and of an attachment's metadata."""
MAX_MESSAGE_BYTES = 1024
MIN_TOKEN_SECONDS = 600
MAX_TOKEN_SECONDS = 2**32
_SPEC = Path("spec")
_BINDING_FIELDS = ("claimRef", "capacity", "nodeAffinity", "storageClassName")
_BINDING_MODES = ("Immediate", "WaitForFirstConsumer")


def _set_storage_class_defaults(obj: Object) -> None:
    setdefault(obj, "reclaimPolicy", "Delete")
    setdefault(obj, "volumeBindingMode", "Immediate")


def _validate_storage_class(obj: Object) -> list[FieldError]:
    provisioner = obj.get("provisioner") or ""
    errors = [] if provisioner else [required("provisioner")]
    if provisioner:
        errors.extend(
            invalid("provisioner", provisioner.lower(), text) for text in check_label_key(provisioner.lower())
        )
    errors.extend(_validate_parameters(obj))
    if obj.get("reclaimPolicy") not in ("", *_RECLAIM):
        errors.append(not_supported("reclaimPolicy", obj.get("reclaimPolicy"), _RECLAIM))
    if obj.get("volumeBindingMode") not in _BINDING_MODES:
        errors.append(not_supported("volumeBindingMode", obj.get("volumeBindingMode"), _BINDING_MODES))
    errors.extend(_validate_allowed_topologies(obj.get("allowedTopologies") or []))
    return errors


def _validate_parameters(obj: Object) -> list[FieldError]:
    parameters = obj.get("parameters") or {}
    if len(parameters) > MAX_PARAMETERS:
        return [too_long("parameters", MAX_PARAMETERS)]
    errors = [invalid("parameters", "", "field can not be empty.")] if "" in parameters else []
    return errors + _validate_map_size(parameters, "parameters")


def _validate_map_size(pairs: dict[str, str], path: str) -> list[FieldError]:
    size = sum(len(key.encode()) + len(value.encode()) for key, value in pairs.items())
    return [too_long(path, MAX_MAP_BYTES)] if size > MAX_MAP_BYTES else []


def _validate_allowed_topologies(terms: list[Object]) -> list[FieldError]:
    errors: list[FieldError] = []
    earlier: set[frozenset[tuple[str, frozenset[str]]]] = set()
    for position, term in enumerate(terms):
        seen: dict[str, frozenset[str]] = {}
        for number, requirement in enumerate(term.get("matchLabelExpressions") or ()):
            path = Path("allowedTopologies").index(position).child("matchLabelExpressions").index(number)
            key, values = requirement.get("key") or "", requirement.get("values") or []
            if not values:
                errors.append(required(path.child("values")))
            errors.extend(
                duplicate(path.child("values").index(index), value)
                for index, value, is_repeat in enumerate_repeats(values)
                if is_repeat
            )
            errors.extend(invalid(path.child("key"), key, text) for text in check_label_key(key))
            if key in seen:
                errors.append(duplicate(path.child("key"), key))
            seen[key] = frozenset(values)
        expressions_path = Path("allowedTopologies").index(position).child("matchLabelExpressions")
        if (requirements := frozenset(seen.items())) in earlier:
            errors.append(duplicate(expressions_path, ""))
        earlier.add(requirements)
    return errors


def _collect_storage_class_warnings(obj: Object) -> list[str]:
    return [
        f"allowedTopologies[{position}].matchLabelExpressions[{number}].key: "
        f"{DEPRECATED_NODE_LABELS[requirement['key']]}"
        for position, term in enumerate(obj.get("allowedTopologies") or ())
        for number, requirement in enumerate(term.get("matchLabelExpressions") or ())
        if requirement.get("key") in DEPRECATED_NODE_LABELS
    ]


def _validate_storage_class_update(new: Object, old: Object) -> list[FieldError]:
    keys = ("parameters", "provisioner", "reclaimPolicy", "volumeBindingMode")
    errors = [error for key in keys for error in validate_immutable_without_value(key, new.get(key), old.get(key))]
    return (
        errors
        if new.get("allowedTopologies") == old.get("allowedTopologies")
        else errors + _validate_no_empty_topology_terms(new)
    )


def _validate_no_empty_topology_terms(obj: Object) -> list[FieldError]:
    """Kubernetes refuses a topology term without expressions, and calls it a duplicate."""
    return [
        duplicate(Path("allowedTopologies").index(position).child("matchLabelExpressions"), "")
        for position, term in enumerate(obj.get("allowedTopologies") or ())
        if not term.get("matchLabelExpressions")
    ]


def _validate_attachment(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = validate_driver_name(spec.get("attacher") or "", _SPEC.child("attacher"))
    source, path = spec.get("source") or {}, _SPEC.child("source")
    name, inline = source.get("persistentVolumeName"), source.get("inlineVolumeSpec")
    if (name is None) == (inline is None):
        make_error = required if name is None else forbidden
        errors.append(make_error(path, "must specify exactly one of inlineVolumeSpec and persistentVolumeName"))
    elif name == "":
        errors.append(required(path.child("persistentVolumeName"), "must specify non empty persistentVolumeName"))
    node = spec.get("nodeName") or ""
    errors.extend(invalid(_SPEC.child("nodeName"), node, text) for text in check_dns_subdomain(node))
    if name is not None:
        errors.extend(invalid(path.child("persistentVolumeName"), name, text) for text in check_dns_subdomain(name))
    return errors


def _validate_attachment_update(new: Object, old: Object) -> list[FieldError]:
    errors = validate_immutable_without_value("spec", new.get("spec"), old.get("spec"))
    return _validate_inline_volume(new) + errors if errors else []


def _validate_inline_volume(obj: Object) -> list[FieldError]:
    """The spec of an inline volume is that of a CSI volume without the fields of binding."""
    source = (obj.get("spec") or {}).get("source") or {}
    spec, path = source.get("inlineVolumeSpec"), _SPEC.child("source", "inlineVolumeSpec")
    if spec is None or "persistentVolumeName" in source:
        return []
    messages = {key: "may not be specified" for key in _BINDING_FIELDS if key in spec}
    if spec.get("persistentVolumeReclaimPolicy", "Retain") != "Retain":
        messages["persistentVolumeReclaimPolicy"] = "may only be Retain"
    if spec.get("volumeMode", "Filesystem") != "Filesystem":
        messages["volumeMode"] = "may not specify volumeMode other than Filesystem"
    errors = [forbidden(path.child(key), f"{text} in the context of inline volumes") for key, text in messages.items()]
    if "csi" not in spec:
        errors.append(required(path.child("csi"), "has to be specified in the context of inline volumes"))
    return (
        errors
        + validate_access_modes(spec.get("accessModes") or [], path.child("accessModes"))
        + validate_volume_source(spec, path)
    )


def _validate_attachment_status(new: Object, old: Object) -> list[FieldError]:
    status = new.get("status") or {}
    errors = _validate_map_size(status.get("attachmentMetadata") or {}, "status.attachmentMetadata")
    for key in ("attachError", "detachError"):
        failure = status.get(key) or {}
        if len((failure.get("message") or "").encode()) > MAX_MESSAGE_BYTES:
            errors.append(too_long(f"status.{key}.message", MAX_MESSAGE_BYTES))
        if (code := failure.get("errorCode") or 0) < 0:
            errors.append(invalid(f"status.{key}.errorCode", code, "must be between 0 and 2147483647, inclusive"))
    return errors


def _validate_csi_node(obj: Object) -> list[FieldError]:
    errors: list[FieldError] = []
    seen: set[str] = set()
    for position, driver in enumerate((obj.get("spec") or {}).get("drivers") or ()):
        path, name, node = _SPEC.child("drivers").index(position), driver.get("name") or "", driver.get("nodeID") or ""
        errors.extend(validate_driver_name(name, path.child("name")))
        if not node:
            errors.append(required(path.child("nodeID")))
        elif len(node.encode()) > MAX_NODE_ID:
            errors.append(invalid(path.child("nodeID"), node, f"must be {MAX_NODE_ID} characters or less"))
        if name in seen:
            errors.append(duplicate(path.child("name"), name))
        seen.add(name)
        count = (driver.get("allocatable") or {}).get("count")
        if count is not None and count < 0:
            text = "must be greater than or equal to 0"
            errors.append(invalid(path.child("allocatable", "count"), count, text))
        keys = driver.get("topologyKeys") or []
        for _, key, is_repeat in enumerate_repeats(keys):
            if not key:
                errors.append(required(path))
            if is_repeat:
                errors.append(duplicate(path, key))
            errors.extend(invalid(path, key, text) for text in check_label_key(key))
    return errors


def _validate_csi_node_update(new: Object, old: Object) -> list[FieldError]:
    """Of a registered driver, only the number of volumes may change."""
    before = {
        driver.get("name"): _extract_immutable_driver_fields(driver)
        for driver in (old.get("spec") or {}).get("drivers") or ()
    }
    after = map(_extract_immutable_driver_fields, (new.get("spec") or {}).get("drivers") or ())
    return [
        error
        for driver in after
        for error in validate_immutable("spec.drivers", driver, before.get(driver.get("name"), driver))
    ]


def _extract_immutable_driver_fields(driver: Object) -> Object:
    return {key: value for key, value in driver.items() if value and key != "allocatable"}


def _validate_storage_capacity(obj: Object) -> list[FieldError]:
    name = obj.get("storageClassName") or ""
    errors = [invalid("storageClassName", name, text) for text in check_dns_subdomain(name)]
    errors.extend(validate_label_selector(obj.get("nodeTopology"), Path("nodeTopology")))
    if compare_quantities(amount := str(obj.get("capacity") or "0"), "0") < 0:
        errors.append(invalid("capacity", amount, "must be greater than or equal to 0"))
    return errors


def _collect_capacity_warnings(obj: Object) -> list[str]:
    selector = obj.get("nodeTopology") or {}
    warnings = list(
        warn_deprecated_label_keys(selector.get("matchExpressions"), Path("nodeTopology", "matchExpressions"))
    )
    deprecated = [key for key in selector.get("matchLabels") or () if key in DEPRECATED_NODE_LABELS]
    return warnings + [f"nodeTopology.matchLabels.{key}: {DEPRECATED_NODE_LABELS[key]}" for key in deprecated]


def _validate_capacity_update(new: Object, old: Object) -> list[FieldError]:
    topology = new.get("nodeTopology")  # an empty selector matches all nodes, an absent one none
    errors = [] if topology == old.get("nodeTopology") else [invalid("nodeTopology", topology, IMMUTABLE)]
    return errors + validate_immutable("storageClassName", *(obj.get("storageClassName") or "" for obj in (new, old)))


def _validate_attributes_class(obj: Object) -> list[FieldError]:
    name = (obj.get("driverName") or "").lower()
    errors = [invalid("driverName", name, text) for text in check_label_key(name)] if name else [required("driverName")]
    errors.extend(_validate_parameters(obj))
    if not obj.get("parameters"):
        errors.append(required("parameters", "must contain at least one key/value pair"))
    return errors


def _validate_attributes_class_update(new: Object, old: Object) -> list[FieldError]:
    changed = [key for key in ("driverName", "parameters") if new.get(key) != old.get(key)]
    return [forbidden(key, f"updates to {key} are forbidden.") for key in changed]


def _set_csi_driver_defaults(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    setdefault(spec, "attachRequired", True)
    for key in ("podInfoOnMount", "storageCapacity", "requiresRepublish", "seLinuxMount"):
        setdefault(spec, key, False)
    setdefault(spec, "preventPodSchedulingIfMissing", False)
    setdefault(spec, "fsGroupPolicy", "ReadWriteOnceWithFSType")
    if not spec.get("volumeLifecycleModes"):
        spec["volumeLifecycleModes"] = ["Persistent"]
    for request in spec.get("tokenRequests") or ():
        setdefault(request, "audience", "")


def _validate_csi_driver(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors: list[FieldError] = []
    if (policy := spec.get("fsGroupPolicy")) not in _GROUP_POLICIES:
        errors.append(not_supported(_SPEC.child("fsGroupPolicy"), policy, _GROUP_POLICIES))
    errors.extend(_validate_token_requests(spec.get("tokenRequests") or []))
    for mode in spec.get("volumeLifecycleModes") or ():
        if mode not in _LIFECYCLES:
            errors.append(not_supported(_SPEC.child("volumeLifecycleModes"), mode, _LIFECYCLES))
    period, path = spec.get("nodeAllocatableUpdatePeriodSeconds"), _SPEC.child("nodeAllocatableUpdatePeriodSeconds")
    if period is not None and period < MIN_PERIOD_SECONDS:
        errors.append(invalid(path, period, f"must be greater than or equal to {MIN_PERIOD_SECONDS} seconds"))
    in_secrets, path = spec.get("serviceAccountTokenInSecrets"), _SPEC.child("serviceAccountTokenInSecrets")
    if in_secrets is not None and not spec.get("tokenRequests"):
        text = "serviceAccountTokenInSecrets is set but no tokenRequests are specified"
        errors.append(invalid(path, in_secrets, text))
    return errors


def _validate_token_requests(requests: list[Object]) -> list[FieldError]:
    errors: list[FieldError] = []
    seen: set[str] = set()
    for position, request in enumerate(requests):
        path, audience = _SPEC.child("tokenRequests").index(position), request.get("audience") or ""
        seconds = request.get("expirationSeconds", MIN_TOKEN_SECONDS)
        if audience in seen:
            errors.append(duplicate(path.child("audience"), audience))
        elif not MIN_TOKEN_SECONDS <= seconds <= MAX_TOKEN_SECONDS:
            bound = "less than 10 minutes" if seconds < MIN_TOKEN_SECONDS else "larger than 2^32 seconds"
            errors.append(invalid(path.child("expirationSeconds"), seconds, f"may not specify a duration {bound}"))
        seen.add(audience)
    return errors


def _collect_csi_driver_warnings(new: Object, old: Object | None = None) -> list[str]:
    """Warns when token requests are added or changed and the driver does not say how it wants the tokens."""
    requests, before = new["spec"].get("tokenRequests"), ((old or {}).get("spec") or {}).get("tokenRequests")
    if not requests or requests == before or "serviceAccountTokenInSecrets" in new["spec"]:
        return []
    return [
        "spec.serviceAccountTokenInSecrets is unset; if supported by this CSI driver, "
        "set to true to prevent possible logging of tokens in volume attributes"
    ]


def _validate_csi_driver_update(new: Object, old: Object) -> list[FieldError]:
    after, before = new.get("spec") or {}, old.get("spec") or {}
    errors = validate_immutable("spec.attachedRequired", after.get("attachRequired"), before.get("attachRequired"))
    key = "volumeLifecycleModes"
    return errors + validate_immutable(_SPEC.child(key), after.get(key), before.get(key))


def _bump_driver_generation(new: Object, old: Object) -> None:
    """Increments ``generation`` if the spec changed. As upstream, a CSIDriver has none before its first change."""
    if spec_changed(new, old):
        new["metadata"]["generation"] = (old["metadata"].get("generation") or 0) + 1


def _build_storage_class_row(obj: Object, now: float) -> list[Any]:
    annotations = obj["metadata"].get("annotations") or {}
    name = name_of(obj)
    if any(annotations.get(key) == "true" for key in _DEFAULT_CLASS):
        name += " (default)"
    return [
        name,
        obj.get("provisioner") or "",
        obj.get("reclaimPolicy") or "Delete",
        obj.get("volumeBindingMode") or UNSET,
        bool(obj.get("allowVolumeExpansion")),
        format_object_age(obj, now),
    ]


def _build_csi_driver_row(obj: Object, now: float) -> list[Any]:
    spec = obj.get("spec") or {}
    tokens = [request.get("audience") or "" for request in spec.get("tokenRequests") or ()]
    return [
        name_of(obj),
        bool(spec.get("attachRequired", True)),
        bool(spec.get("podInfoOnMount")),
        bool(spec.get("storageCapacity")),
        ",".join(tokens) if tokens else UNSET,
        bool(spec.get("requiresRepublish")),
        ",".join(spec.get("volumeLifecycleModes") or ()) or "<none>",
        format_object_age(obj, now),
    ]


def _build_attachment_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    volume = (spec.get("source") or {}).get("persistentVolumeName") or ""
    attached = bool(status.get("attached"))
    return [
        name_of(obj),
        spec.get("attacher") or "",
        volume,
        spec.get("nodeName") or "",
        attached,
        format_object_age(obj, now),
    ]


_ATTACHER = Column("Attacher", "string", "name")

RULES = (
    Rules(
        group=GROUP,
        kind="StorageClass",
        namespaced=False,
        default=_set_storage_class_defaults,
        warn=_collect_storage_class_warnings,
        check=_validate_storage_class,
        check_new=_validate_no_empty_topology_terms,
        check_update=_validate_storage_class_update,
        columns=parse_columns(
            "Name", "Provisioner", "ReclaimPolicy", "VolumeBindingMode", "AllowVolumeExpansion", "Age"
        ),
        row=_build_storage_class_row,
    ),
    UpdateWarningRules(
        group=GROUP,
        kind="CSIDriver",
        warn=_collect_csi_driver_warnings,
        warn_update=_collect_csi_driver_warnings,
        namespaced=False,
        on_update=_bump_driver_generation,
        unconditional_update=False,
        default=_set_csi_driver_defaults,
        check=_validate_csi_driver,
        check_update=_validate_csi_driver_update,
        columns=parse_columns(
            "Name",
            "AttachRequired:bool",
            "PodInfoOnMount:bool",
            "StorageCapacity:bool",
            "TokenRequests",
            "RequiresRepublish:bool",
            "Modes",
            "Age",
        ),
        row=_build_csi_driver_row,
    ),
    Rules(
        group=GROUP,
        kind="CSINode",
        namespaced=False,
        unconditional_update=False,
        default=with_zero_values(no_op),
        check=_validate_csi_node,
        check_update=_validate_csi_node_update,
        columns=parse_columns("Name", "Drivers:int", "Age"),
        row=lambda obj, now: [
            name_of(obj),
            len((obj.get("spec") or {}).get("drivers") or ()),
            format_object_age(obj, now),
        ],
    ),
    Rules(
        group=GROUP,
        kind="CSIStorageCapacity",
        unconditional_update=False,
        warn=_collect_capacity_warnings,
        check=_validate_storage_capacity,
        check_update=_validate_capacity_update,
    ),
    Rules(
        group=GROUP,
        kind="VolumeAttachment",
        namespaced=False,
        has_status=True,
        unconditional_update=False,
        check=_validate_attachment,
        check_new=_validate_inline_volume,
        check_status=_validate_attachment_status,
        check_update=_validate_attachment_update,
        columns=(*parse_columns("Name"), _ATTACHER, *parse_columns("PV", "Node", "Attached:bool", "Age")),
        row=_build_attachment_row,
    ),
    Rules(
        group=GROUP,
        kind="VolumeAttributesClass",
        namespaced=False,
        update_errors_first=True,
        check=_validate_attributes_class,
        check_update=_validate_attributes_class_update,
        columns=parse_columns("Name", "DriverName", "Age"),
        row=lambda obj, now: [name_of(obj), obj.get("driverName") or "", format_object_age(obj, now)],
    ),
)
