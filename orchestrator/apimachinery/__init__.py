"""Code that is the same for every kind of Kubernetes object: pure functions on objects in their JSON form.

Called by ``orchestrator.api``, ``apiserver``, ``client`` and every component. Imports no other package of this project;
callers pass in the time and random numbers.

Reading order:

- Objects: ``encoded`` (three MessagePack parts), ``metadata`` (decodes without managedFields), ``interned`` (shares
  equal parts in memory), ``copying`` (copy-on-write), ``differences`` (between two versions),
  ``display/`` (tables, and the masking of Secrets).
- Bounds: ``limits`` (size and nesting of documents), ``work_budget`` (work on the event loop), ``bounded_cache``
  (caches with a limit in bytes).
- Validation: ``quoting`` (Go's ``%q``), ``field`` (paths and field errors), ``status_error`` and ``errors``
  (``Status``), ``names``, ``addresses`` (IP addresses), ``meta`` (ObjectMeta).
- Values: ``timestamps``, ``durations``, ``quantity``, ``selectors``, ``field_selectors``, ``node_terms`` (node
  selectors), ``jsonpath``, ``conditions`` (lists of status conditions), ``architectures``.
- Indexes: ``label_indexes`` (from a selector to objects, and from labels to selectors).
- Templates in Go's language: ``gotemplate/``.
- Changes: ``shapes`` (type information), ``patch/`` (three patch formats), ``managed_fields/`` (server-side apply),
  ``three_way`` (merges two edits).
"""
