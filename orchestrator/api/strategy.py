"""The rules of a kind: a record of functions for defaults, validation, preparation and table rows.

Request handlers use it in this order: decode, ``default``, field tracking (``update_managed_fields``),
admission, setting of name, uid and creationTimestamp, ``prepare_*`` (create, update or status), and
``validate``, ``validate_update`` or ``validate_status``. The new object is changed in place. The old object is shared
and must not be changed; the new one may contain parts of it.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from orchestrator.api.codec.zeros import build_zero_status, fill_object_zero_values, fill_status_zero_values
from orchestrator.api.table_cells import NAME_AND_AGE, build_name_created_row, decode_without_managed_fields
from orchestrator.apimachinery.display.tables import Column
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apimachinery.field import FieldError
from orchestrator.apimachinery.meta import validate_finalizer_domains, validate_object_meta, validate_object_meta_update
from orchestrator.apimachinery.names import NameRule, check_dns_subdomain, check_path_segment

ANY_FINALIZER = frozenset(
    ("admissionregistration.k8s.io", "apiextensions.k8s.io", "apiregistration.k8s.io", "node.k8s.io")
)
"""The built-in groups that accept finalizers without a domain, as custom kinds do."""
NAME_CHECKED_ON_CREATE_ONLY = frozenset(
    (
        "CSIDriver",
        "CronJob",
        "CustomResourceDefinition",
        "DaemonSet",
        "Deployment",
        "DeviceTaintRule",
        "Event",
        "HorizontalPodAutoscaler",
        "Job",
        "Lease",
        "LeaseCandidate",
        "NetworkPolicy",
        "PodCertificateRequest",
        "PodDisruptionBudget",
        "PodTemplate",
        "PriorityClass",
        "ReplicaSet",
        "ReplicationController",
        "ResourceQuota",
        "ResourceSlice",
        "Service",
        "ServiceCIDR",
        "StatefulSet",
    )
)
"""The built-in kinds whose updates do not apply the name rule to ``generateName``."""
STATUS_KEEPS_USER_METADATA = frozenset(
    (
        "APIService",
        "CSINode",
        "DeviceTaintRule",
        "FlowSchema",
        "PodCertificateRequest",
        "PriorityLevelConfiguration",
        "ResourceClaim",
        "ServiceCIDR",
        "StorageVersion",
        "StorageVersionMigration",
        "ValidatingAdmissionPolicy",
        "VolumeAttachment",
    )
)
"""The built-in kinds whose labels, annotations, finalizers and owners cannot be changed through the status."""


def no_op(obj: Object) -> None:
    """Does nothing. It is the hook for kinds that have no defaults or need no preparation."""


def with_zero_values(default: Callable[[Object], None]) -> Callable[[Object], None]:
    """A function that calls ``default`` and then adds the zero values that Go writes."""

    def default_and_fill(obj: Object) -> None:
        default(obj)
        fill_object_zero_values(obj)

    return default_and_fill


def no_op_update(new: Object, old: Object) -> None:
    """Nothing to prepare."""


def no_errors(obj: Object) -> list[FieldError]:
    return []


def no_update_errors(new: Object, old: Object) -> list[FieldError]:
    return []


def no_fields(obj: Object) -> dict[str, str]:
    return {}


def setdefault(holder: Object, key: str, value: Any) -> None:
    """Like ``dict.setdefault``, but a null counts as absent."""
    if holder.get(key) is None:
        holder[key] = value


def spec_changed(new: Object, old: Object) -> bool:
    new_spec, old_spec = new.get("spec"), old.get("spec")
    return new_spec is not old_spec and new_spec != old_spec


@dataclass(frozen=True, slots=True, kw_only=True)
class Rules:
    """How objects of one kind are defaulted, prepared, validated, selected and printed."""

    group: str
    kind: str
    namespaced: bool = True
    name_rule: NameRule = check_dns_subdomain
    name_rule_of: Callable[[Object], NameRule] | None = None
    """Replaces ``name_rule`` for a kind whose names depend on other fields."""
    has_status: bool = False
    """The kind has a status, which only the status subresource can change."""
    initial_status: Callable[[Object], Object | None] = build_zero_status
    bumps_generation: Callable[[Object, Object], bool] | None = None
    """Whether an update increments ``metadata.generation``; None: the kind has no generation."""
    create_on_update: bool = False
    """A PUT creates the object if it does not exist."""
    unconditional_update: bool = True
    """A PUT without resourceVersion overwrites the object."""
    indexed_fields: tuple[str, ...] = ()
    """Fields with a store index, for watches that select one value."""
    default: Callable[[Object], None] = no_op
    drop_disabled_fields: Callable[[Object, Object | None], None] | None = None
    """Removes the fields of disabled feature gates that the stored object does not use. Set by ``api.features``."""
    keeps_disabled_fields: Callable[[Object, Object], bool] | None = None
    """Whether an update may keep the disabled fields that the stored object uses. None means always."""
    counts_dropped_changes: bool = False
    """Whether a change increments the generation even if the changed fields are then dropped."""
    check_disabled_features: Callable[[Object, Object | None, str], list[FieldError]] | None = None
    """Validates that a write to the object or to a subresource needs no disabled gate. Set by ``api.features``."""
    revise_errors: Callable[[list[FieldError], Object, Object | None], list[FieldError]] | None = None
    """Adjusts all errors of a write, given its new and old object, for example to those of a later release."""
    on_create: Callable[[Object], None] = no_op
    """Called at the end of ``prepare_create``, after the status was reset."""
    on_update: Callable[[Object, Object], None] = no_op_update
    on_status_update: Callable[[Object, Object], None] = no_op_update
    check: Callable[[Object], list[FieldError]] = no_errors
    """Validates an object of the kind, except its metadata."""
    check_new: Callable[[Object], list[FieldError]] = no_errors
    """Validates the rules that apply only when an object is created."""
    check_update: Callable[[Object, Object], list[FieldError]] = no_update_errors
    """Validates that an update changes no immutable field."""
    update_errors_first: bool = False
    """The errors of ``check_update`` come before those of ``check``."""
    check_status: Callable[[Object, Object], list[FieldError]] = no_update_errors
    warn: Callable[[Object], list[str]] | None = None
    """Returns the warnings for a valid object. It is called when the object is new or its generation changes."""
    warn_before_create: Callable[[Object], list[str]] | None = None
    """Returns the warnings about the parts of a new object that ``on_create`` converts."""
    warn_status: Callable[[Object], list[str]] | None = None
    """Returns the warnings for an object after a valid write to its status."""
    fill_status: Callable[[Object], None] | None = None
    """Adds to a client's status the fields that Go would write. If None, the zero values of the type are added."""
    read_status_ip: Callable[[bytes], str] | None = None
    """Reads the IP address from an encoded status ("" if none). The server reuses the validated result of
    a status write for writes that differ only in this address. So provide this function only if the kind's status
    rules read nothing but statuses and metadata, and no address."""
    selectable_fields: Callable[[Object], dict[str, str]] = no_fields
    columns: tuple[Column, ...] = NAME_AND_AGE
    row: Callable[[Object, float], list[Any]] = build_name_created_row
    """The cells of a table row at the time ``now`` (Unix seconds)."""
    row_conditions: Callable[[Object], list[Object]] | None = None
    """The conditions of a table row."""
    decode_for_row: Callable[[EncodedObject], Object] = decode_without_managed_fields
    """Decodes at least the fields that ``row`` and ``row_conditions`` read."""
    grace_seconds: Callable[[Object, int | None], int] | None = None
    """Seconds before a deleted object may be removed, given the requested seconds. None: it is removed at once."""

    def complete_status(self, api_version: str, obj: Object) -> None:
        """Adds defaults and zero values to the status in the body of a request."""
        if not obj.get("status"):
            obj["status"] = build_zero_status({"apiVersion": api_version, "kind": self.kind}) or {}
        if self.fill_status is not None:
            self.fill_status(obj)
        else:
            fill_status_zero_values(api_version, self.kind, obj["status"])

    def should_warn(self, new: Object, old: Object | None) -> bool:
        """Whether to warn the author: the object is new, its generation changed, or its kind has none."""
        if old is None or self.bumps_generation is None:
            return True
        return bool(new["metadata"].get("generation") != old["metadata"].get("generation"))

    def warnings(self, new: Object, old: Object | None) -> list[str]:
        """The warnings for the author of a valid object."""
        return self.warn(new) if self.warn is not None and self.should_warn(new, old) else []

    def prepare_create(self, obj: Object) -> None:
        """Sets what the server decides regardless of the client: the initial status, and generation 1 if it counts."""
        if self.drop_disabled_fields is not None:
            self.drop_disabled_fields(obj, None)
        meta = obj["metadata"]
        meta.pop("selfLink", None)
        if self.has_status:
            status = self.initial_status(obj)
            if status is None:
                obj.pop("status", None)
            else:
                obj["status"] = status
        if self.bumps_generation is not None:
            meta["generation"] = 1
        self.on_create(obj)

    def prepare_update(self, new: Object, old: Object) -> None:
        """Restores what an update cannot change (status, creation, deletion, uid) and increments the generation."""
        self._keep_metadata(new["metadata"], old["metadata"])
        if self.has_status:
            _restore_field(new, old, "status")
        has_changed = self.counts_dropped_changes and self.bumps_generation and self.bumps_generation(new, old)
        if self.drop_disabled_fields is not None:
            keeps_fields = self.keeps_disabled_fields is None or self.keeps_disabled_fields(new, old)
            self.drop_disabled_fields(new, old if keeps_fields else None)
        self.on_update(new, old)
        if self.bumps_generation is not None and (has_changed or self.bumps_generation(new, old)):
            meta = new["metadata"]
            meta["generation"] = (meta.get("generation") or 0) + 1

    def prepare_status(self, new: Object, old: Object) -> None:
        """Restores everything but the status and the metadata."""
        _restore_field(new["metadata"], old["metadata"], "deletionTimestamp")
        self._keep_metadata(new["metadata"], old["metadata"])
        if self.kind in STATUS_KEEPS_USER_METADATA:
            restore_user_metadata(new, old)
        for key in [key for key in new if key not in old and key not in ("metadata", "status")]:
            del new[key]
        for key, value in old.items():
            if key not in ("metadata", "status"):
                new[key] = value
        if self.drop_disabled_fields is not None:
            self.drop_disabled_fields(new, old)
        self.on_status_update(new, old)

    def validate(self, obj: Object) -> list[FieldError]:
        """The errors in a new object, after its defaults and its generated name were set."""
        meta = obj["metadata"]
        name_rule = self.name_rule if self.name_rule_of is None else self.name_rule_of(obj)
        errors = validate_object_meta(meta, self.namespaced, name_rule=name_rule)
        if meta.get("finalizers") and self.wants_qualified_finalizers():
            errors.extend(validate_finalizer_domains(meta))
        kind_errors = self.check(obj)
        if self.check_new is not no_errors:
            kind_errors = kind_errors + self.check_new(obj)
        return errors + kind_errors if kind_errors else errors

    def validate_update(self, new: Object, old: Object) -> list[FieldError]:
        """The errors in an object that replaces ``old``."""
        meta, before = new["metadata"], old["metadata"]
        name_rule = self.name_rule if self.name_rule_of is None else self.name_rule_of(new)
        if self.kind in NAME_CHECKED_ON_CREATE_ONLY:
            name_rule = check_path_segment
        errors = validate_object_meta_update(meta, before, name_rule=name_rule)
        if meta.get("finalizers") and self.wants_qualified_finalizers():
            errors.extend(validate_finalizer_domains(meta, before.get("finalizers") or ()))
        if self.update_errors_first:
            errors.extend(self.check_update(new, old))
        if "spec" not in new or spec_changed(new, old):
            errors.extend(self.check(new))
        if not self.update_errors_first:
            errors.extend(self.check_update(new, old))
        return errors

    def validate_status(self, new: Object, old: Object) -> list[FieldError]:
        """The errors in an object with a new status."""
        errors = validate_object_meta_update(new["metadata"], old["metadata"])
        errors.extend(self.check_status(new, old))
        return errors

    def wants_qualified_finalizers(self) -> bool:
        """Whether the finalizers that a create or an update adds need a domain."""
        if self.kind == "PodDisruptionBudget" or (self.kind == "Event" and not self.group):
            return False
        return self.group not in ANY_FINALIZER

    def fields(self, obj: Object) -> dict[str, str]:
        """The fields that a field selector can use: name, namespace and those of the kind."""
        meta = obj["metadata"]
        fields = self.selectable_fields(obj)
        fields["metadata.name"] = meta.get("name", "")
        if self.namespaced:
            fields["metadata.namespace"] = meta.get("namespace", "")
        return fields

    def _keep_metadata(self, meta: Object, old: Object) -> None:
        _restore_field(meta, old, "generation")
        meta.pop("selfLink", None)
        if not meta.get("uid"):
            _restore_field(meta, old, "uid")
        _restore_field(meta, old, "creationTimestamp")
        if old.get("deletionTimestamp"):
            meta["deletionTimestamp"] = old["deletionTimestamp"]
        if meta.get("deletionGracePeriodSeconds") is None:
            _restore_field(meta, old, "deletionGracePeriodSeconds")
        if self.unconditional_update and not meta.get("resourceVersion") and "resourceVersion" in old:
            meta["resourceVersion"] = old["resourceVersion"]


def restore_user_metadata(new: Object, old: Object) -> None:
    """Discard the changes of metadata that the permission for a subresource does not cover."""
    for key in ("labels", "annotations", "finalizers", "ownerReferences"):
        _restore_field(new["metadata"], old["metadata"], key)


def restore_metadata(new: Object, old: Object) -> None:
    """Discard all changes of metadata but those of the managed fields."""
    metadata = dict(old["metadata"])
    _restore_field(metadata, new["metadata"], "managedFields")
    new["metadata"] = metadata


def _restore_field(new: Object, old: Object, key: str) -> None:
    if key in old:
        new[key] = old[key]
    else:
        new.pop(key, None)
