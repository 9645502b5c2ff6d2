"""Validation of the restart policy of a single container, its rules and its stop signal."""

from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, not_supported, required, too_many

POLICIES = ("Always", "Never", "OnFailure")
ACTIONS = ("Restart", "RestartAllContainers")
OPERATORS = ("In", "NotIn")
MAX_RULES = 20
MAX_CODES = 255


def validate_restart(container: Object, path: Path, *, is_init: bool = False) -> list[FieldError]:
    """Validates a container's ``restartPolicy`` and ``restartPolicyRules``, at least one of which is set."""
    policy, rules = container.get("restartPolicy"), container.get("restartPolicyRules") or []
    errors: list[FieldError] = []
    if policy is None:
        if rules:
            text = "must specify restartPolicy when restart rules are used"
            errors.append(required(path.child("restartPolicy"), text))
        if is_init:
            return errors
    elif policy not in POLICIES:
        errors.append(not_supported(path.child("restartPolicy"), policy, POLICIES))
    if len(rules) > MAX_RULES:
        errors.append(too_many(path.child("restartPolicyRules"), len(rules), MAX_RULES))
    for position, rule in enumerate(rules):
        errors.extend(_validate_rule(rule, path.child("restartPolicyRules").index(position)))
    return errors


def validate_stop_signal(signal: str, pod_spec: Object, path: Path) -> list[FieldError]:
    if pod_spec.get("os") is None:
        return [forbidden(path, "may not be set for containers with empty `spec.os.name`")]
    linux_signals = sorted(load_schema().get_named_type("io.k8s.api.core.v1.Signal").enum)
    signals = ["SIGKILL", "SIGTERM"] if pod_spec["os"].get("name") == "windows" else linux_signals
    return [] if signal in signals else [not_supported(path, signal, signals)]


def _validate_rule(rule: Object, path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    if rule.get("action") not in ACTIONS:
        errors.append(not_supported(path.child("action"), rule.get("action") or "", ACTIONS))
    codes = rule.get("exitCodes")
    if codes is None:
        return [*errors, required(path.child("exitCodes"), "must be specified")]
    place = path.child("exitCodes")
    if codes.get("operator") not in OPERATORS:
        errors.append(not_supported(place.child("operator"), codes.get("operator") or "", OPERATORS))
    if len(codes.get("values") or ()) > MAX_CODES:
        errors.append(too_many(place.child("values"), len(codes["values"]), MAX_CODES))
    return errors
