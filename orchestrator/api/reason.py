"""``Reason``: why a controller, a scheduler plugin or an admission plugin decided as it did.

The code that makes a decision also builds its reason, and ``podium why`` reports that reason.
"""

from collections.abc import Iterable

import msgspec

from orchestrator.apimachinery.encoded import Object

MAX_LISTED = 3
"""The most names that a sentence lists before it says "and N more"."""
EXPLAINING_MANAGER = "podium-why"
"""The field manager of a dry run that asks for the reasons of a refusal. Other requests get Kubernetes' errors."""
CAUSE_TYPE = "DecidedBy"
"""The type of the entries in ``details.causes`` of a ``Status`` that carry a ``Reason``."""


class Reason(msgspec.Struct, frozen=True, gc=False):
    """The reason for a decision, with the object and the field that decide."""

    text: str
    """A clause without a full stop."""
    field: str = ""
    """The deciding field, such as ``spec.taints``."""
    owner: str = ""
    """The object that has the field, such as ``node/node-1``. Empty for the object that the decision is about."""
    remedy: str = ""
    """What the user can do, as a sentence."""
    awaited: str = ""
    """The object that the decision waits for, such as ``pod/web-0``. Its own state continues the explanation."""

    @property
    def clause(self) -> str:
        """The text, followed by the field and its owner unless the text already names them."""
        source = " of ".join(part for part in (self.field, self.owner) if part not in self.text)
        return f"{self.text} ({source})" if source else self.text


def format_names(names: Iterable[str], none: str = "none") -> str:
    """Format names for a sentence, such as ``a, b, c and 4 more``."""
    unique_names = sorted(set(names))
    if not unique_names:
        return none
    omitted = len(unique_names) - MAX_LISTED
    return ", ".join(unique_names[:MAX_LISTED]) + (f" and {omitted} more" if omitted > 0 else "")


def add_reasons_to_status(status: Object, reasons: Iterable[Reason]) -> Object:
    """Return a copy of a ``Status`` that has the reasons among its causes."""
    details = status.get("details") or {}
    causes = [
        {"reason": CAUSE_TYPE, "field": reason.field, "message": msgspec.json.encode(reason).decode()}
        for reason in reasons
    ]
    return {**status, "details": {**details, "causes": [*(details.get("causes") or ()), *causes]}}


def read_status_reasons(status: Object) -> list[Reason]:
    """The reasons in a ``Status``. A webhook can write any cause, so malformed causes are skipped."""
    reasons = []
    for cause in (status.get("details") or {}).get("causes") or ():
        if cause.get("reason") == CAUSE_TYPE:
            try:
                reasons.append(msgspec.json.decode(cause.get("message", ""), type=Reason))
            except msgspec.DecodeError:
                continue
    return reasons
