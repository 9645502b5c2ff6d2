"""Where a schema has validation rules, and the advice for those that cost too much. Pure."""

from orchestrator.apimachinery.encoded import Object

RULES = "x-kubernetes-validations"
COST_ADVICE = (
    "try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are"
    " declared"
)
"""The advice at the end of the error message for a rule that costs too much."""


def has_rules(schema: Object) -> bool:
    if schema.get(RULES):
        return True
    children = [*(schema.get("properties") or {}).values(), schema.get("items"), schema.get("additionalProperties")]
    return any(isinstance(child, dict) and has_rules(child) for child in (*children, *(schema.get("allOf") or ())))
