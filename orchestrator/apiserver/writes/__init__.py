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
"""
