"""Every write, from the request to the log. There is one path, and these modules are its steps:

1. ``dispatcher`` splits a message into requests, and authorizes each.
2. ``actions`` finds the ``WriteAction`` for the verb, kind and subresource of a request.
3. ``write`` has the record that holds the state of one write through all later steps.
4. ``queue`` orders the writes, and groups them into batches.
5. ``template_cache``: a write that equals an earlier one, except for name, uid or address, reuses its result
   (``cache_keys``, ``msgpack_template``). ``no_op_cache``: a repeated write that changed nothing skips
   the stages.
6. ``stages`` (with ``plan`` and ``validation``): all other writes pass admission, preparation and validation.
7. ``create``, ``update``, ``patch``, ``status``, ``delete`` (``delete_options``): what the verbs do to an object.
8. ``change`` turns the object into a change of the store; ``equality`` detects no-op writes.
9. ``commit`` sends one proposal to the store, and handles conflicts. ``allocation_guard`` commits new addresses.

``last_value_cache`` has the last known values of objects, ``stored_objects`` decodes them, and ``delete_collection``
deletes what a list finds. Plugins are in ``admission``; bindings, scales, evictions and other subresources are in
``registry``.

The stages start on the event loop, within a counted budget (``apimachinery.work_budget``). A write that is large or
spends the budget keeps its key and runs its stages in a worker thread (``apiserver.offloading``). The HTTP server
parses bodies and encodes responses in the same way. Stages and plugins that are not marked ``thread_safe`` always run
on the loop, and virtual time uses no threads.

A stage asks for a further permission, such as ``create`` for an apply or ``bind`` for a RoleBinding, through
``authorization.write_checks``. If a webhook has to decide, the write leaves the queue and then repeats the stage. If a
CustomResourceDefinition has a conversion webhook, two of the stages call it, and reads go through
``conversion.reading``.

A validation rule that an earlier release lacked is ratcheted (``api.ratcheting``): an update may keep the violations
of the stored object. A built-in controller may copy violations from stored objects, but admission may add none. The
rule does not apply to the pod statuses of kubelets.

Two kinds of write are committed in a transaction with another key. A write that a ResourceQuota limits includes the
quota's new usage (``admission.quota``), and a write that takes a Service address or port includes a guard
(``allocation_guard``).

A node's renewal of its own Lease is the only write that a single member acknowledges before the fsync
(``store.log.deferring_log``, ``cluster.disk_policy``).
"""
