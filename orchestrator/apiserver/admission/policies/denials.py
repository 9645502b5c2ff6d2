"""The errors for requests that a policy refuses, with Kubernetes' messages, on which clients and tests rely. Pure."""

from collections.abc import Sequence

import msgspec

from orchestrator.api.reason import Reason
from orchestrator.apimachinery import errors
from orchestrator.apiserver.admission.policies.selection import PolicyInvocation
from orchestrator.apiserver.writes.write import Write

CODES = {"Forbidden": 403, "Unauthorized": 401, "RequestEntityTooLarge": 413}
"""The status code for each reason; 422 for all others."""


class Denial(msgspec.Struct, frozen=True, eq=False):
    invocation: PolicyInvocation
    message: str
    reason: str = ""

    @property
    def binding(self) -> str:
        return self.invocation.binding.name if self.invocation.binding is not None else ""


def validation_denied_error(write: Write, denial: Denial) -> errors.StatusError:
    """The error for a request that a validating policy denies."""
    place = f" with binding '{denial.binding}'" if denial.binding else ""
    name = denial.invocation.policy.name
    message = f"ValidatingAdmissionPolicy '{name}'{place} denied request: {denial.message}"
    owner, remedy = f"validatingadmissionpolicy/{name}", "Change the template as the policy demands."
    write.record_reason(Reason("a policy checks this request", "spec.validations", owner, remedy))
    reason = denial.reason or "Invalid"
    return _build_denial_error(write, f"{write.forbidden(message).message}", reason, CODES.get(reason, 422), [message])


def mutation_failed_error(write: Write, denials: Sequence[Denial]) -> errors.StatusError:
    """The error response for a write whose mutating policies failed."""
    messages = [_format_mutation_denial(denial) for denial in denials]
    return _build_denial_error(write, messages[0], denials[0].reason or "Forbidden", 403, messages)


def _format_mutation_denial(denial: Denial) -> str:
    name = denial.invocation.policy.name
    if denial.binding:
        return f"policy '{name}' with binding '{denial.binding}' denied request: {denial.message}"
    return f'policy "{name}" denied request: {denial.message}'


def _build_denial_error(
    write: Write, message: str, reason: str, code: int, causes: Sequence[str]
) -> errors.StatusError:
    resource = write.resource
    details = {
        "name": write.name,
        "group": resource.group,
        "kind": resource.plural,
        "causes": [{"message": cause} for cause in causes],
    }
    return errors.status(code, reason, message, details)
