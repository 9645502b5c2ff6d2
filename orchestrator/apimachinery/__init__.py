"""Code that is the same for every kind of Kubernetes object: pure functions on objects in their JSON form.

Called by ``orchestrator.api``, ``apiserver``, ``client`` and every component. Imports no other package of this project;
callers pass in the time and random numbers.

Reading order:

- Objects: ``encoded`` (three MessagePack parts), ``metadata`` (decodes without managedFields), ``interned`` (shares
  equal parts in memory), ``copying`` (copy-on-write), ``tables`` (``kubectl get``).
- Validation: ``quoting`` (Go's ``%q``), ``field`` (paths and field errors), ``status_error`` and ``errors``
  (``Status``), ``names``, ``meta`` (ObjectMeta).
- Values: ``timestamps``, ``durations``, ``quantity``, ``selectors``, ``field_selectors``, ``jsonpath``,
  ``conditions`` (lists of status conditions).
- Templates in Go's language: ``gotemplate``.
- Patches: ``shapes`` (type information), ``json_patch``, ``merge_patch``, ``strategic_patch``.
- Server-side apply: ``field_sets`` (``fieldsV1``), ``leaf``, ``deduced``, ``interleaving`` and ``layouts`` (compare and
  merge values by type), ``apply``.
"""
