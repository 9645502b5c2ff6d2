"""The Kubernetes API as data: which resources exist, what fields they have, and the rules of each kind. Pure.

Called by ``apiserver``; components use its constants. May import ``orchestrator.apimachinery``.

To add or change the defaults or the validation of a kind, edit the ``Rules`` at the end of its module in ``groups/``.
``default`` sets defaults in place, ``check`` returns the errors of an object, ``check_update`` those of a change. A new
module must be listed in ``rules.py``, or in ``groups/core/rules.py``. Kinds without a module get generic rules.

In reading order:

- ``schema``, ``lifecycle``: resources and types, and the versions that have them, read from ``generated/``
- ``strategy``, ``rules``: what the rules of a kind consist of, and where they are found
- ``ratcheting``: how to add a rule that stored objects may violate
- ``features/``: emulated versions, feature gates and optional APIs, and how they change those rules
- ``groups/``: the rules of each API group; ``pod/``: those of pod specs, which many kinds contain
- ``releases/``: the rules that the newest release of Kubernetes has changed
- ``table_cells``, ``kind_warnings``, ``status_conditions``, ``value_validation``, ``pem_validation``: parts that the
  rules of several kinds share
- ``access_reviews``: the rules of the reviews of authorization, which are not stored
- ``codec/``: request and response bodies in JSON, YAML and protobuf, decoded as Go does it
- ``files/``: manifests and settings files as users write them, with errors by line and cause
- ``cel/``: the language of validation rules and of admission
- ``admission/``: the expressions of admission webhooks and policies
- ``custom/``: kinds that CustomResourceDefinitions add
- ``discovery``, ``openapi/``: documents that tell clients what is served
- ``reason``: why a component decided as it did, with the deciding object and field
- ``rollout_state``: whether the rollout of a workload has finished
- ``ingress``: the classes and annotations of the built-in Ingress router
- ``load_balancers``: which Services belong to the built-in load balancer
- ``volumes``, ``usage``: annotations of volumes, and the objects of ``metrics.k8s.io``
- ``pod_totals``, ``quota_usage``, ``device_quota``, ``quota_scopes``: the resources of a whole pod, what an object is
  charged in a ResourceQuota, and the scopes of ResourceQuotas

The next folder on the path of a request is ``orchestrator/apiserver``.
"""
