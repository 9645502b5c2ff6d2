"""The Kubernetes API as data: which resources exist, what fields they have, and the rules of each kind. Pure.

Called by ``apiserver``; components use its constants. May import ``orchestrator.apimachinery``.

To add or change the defaults or the validation of a kind, edit the ``Rules`` at the end of its group's module:
``batch.py``, ``rbac.py``, ... (in ``core/`` and ``apps/``, a module for each family of kinds). ``default`` sets
defaults in place, ``check`` returns the errors of an object, ``check_update`` those of a change. A new module must be
listed in ``rules.py``, or in ``core/__init__.py``. Kinds without a module get generic rules.

In reading order:

- ``schema``: resources and types, read from ``generated/``
- ``strategy``, ``rules``: what the rules of a kind consist of, and where they are found
- ``core/`` and the modules named after API groups: the rules; ``table_cells``, ``workload_validation``,
  ``kind_warnings`` and ``status_conditions`` are shared by them
- ``jsontext``, ``yamltext``, ``protobuf``, ``protobuf_writer``, ``wire``: request and response bodies
- ``conformance``, ``decoding``, ``zeros``: decoding as Go does it, with pruning and zero values
- ``cel/``: the language of validation rules and of admission
- ``admission_cel``, ``admission_compiler``, ``admission_rules``, ``type_checking``: the expressions of webhooks and
  policies, the rules by which they match, and type warnings for policies
- ``custom/``, ``openapi_types``: kinds that CustomResourceDefinitions add
- ``discovery``, ``openapi`` and ``openapi_*``: documents that tell clients what is served
- ``volumes``, ``usage``: annotations of volumes, and the objects of ``metrics.k8s.io``

The next folder on the path of a request is ``orchestrator/apiserver``.
"""
