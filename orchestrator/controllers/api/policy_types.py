"""ValidatingAdmissionPolicies: checks their expressions against the types of the objects that they cover.

The result is a list of warnings in the status. It has no influence on what the policy does.
"""

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.definitions import BY_KIND, find_definitions, index_by_kind
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, VALIDATINGADMISSIONPOLICIES
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome


class PolicyTypeCheckController(Controller, kind=VALIDATINGADMISSIONPOLICIES):
    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(VALIDATINGADMISSIONPOLICIES, own_keys),
            WatchedKind(CUSTOMRESOURCEDEFINITIONS, lambda old, new: (), {BY_KIND: index_by_kind}),
        ]

    async def reconcile(self, key: str) -> Outcome:
        policy = self.cache(VALIDATINGADMISSIONPOLICIES).get_key(key)
        if policy is None or policy.deleting:
            return DONE
        generation = policy.meta.generation
        if (policy.status.get("observedGeneration") or 0) >= generation:
            return DONE
        from orchestrator.api.admission.type_checking import collect_expression_warnings  # Loads all of CEL.

        warnings = collect_expression_warnings({"spec": policy.spec}, self._build_catalog(policy.spec))
        checked = {"expressionWarnings": warnings or None}
        await self._send_status_patch(policy, {"status": {"observedGeneration": generation, "typeChecking": checked}})
        return DONE

    def _build_catalog(self, spec: Object) -> ResourceCatalog:
        """Build a catalog with the custom kinds that a policy names in its rules or as its parameter."""
        definitions = self.cache(CUSTOMRESOURCEDEFINITIONS)
        covered = (
            definitions.get_key(f"{plural}.{group}")
            for rule in (spec.get("matchConstraints") or {}).get("resourceRules") or ()
            for group in rule.get("apiGroups") or ()
            for plural in rule.get("resources") or ()
        )
        kinds = ResourceCatalog(load_schema())
        for view in dict.fromkeys(
            [*filter(None, covered), *find_definitions(definitions, spec.get("paramKind") or {})]
        ):
            kinds.put(view.object)
        return kinds
