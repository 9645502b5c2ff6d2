"""Every write, from the request to the log. There is one path, and these files are its steps:

1. ``requests``: a message becomes requests, each authorized.
2. ``table``: the verb, kind and subresource of a request name an ``Action``.
3. ``write``: the record that holds the state of one write through all later steps.
4. ``queue``: the order of writes, and what is done together.
5. ``cache``: a write that equals an earlier one, except for name, uid or address, reuses its result
   (``cache_keys``, ``pieces``).
6. ``stages`` (with the conditions in ``plan``): all other writes pass admission, preparation and validation.
7. ``create``, ``update``, ``patch``, ``status``, ``delete`` (``delete_options``): what the verbs do to an object.
8. ``change``: what the store has to do; ``sameness`` detects no-op writes.
9. ``commit``: one proposal to the store, conflicts and retries.

``known`` has the last known values of objects, ``collection`` deletes what a list finds. Plugins are in ``admission``;
bindings, scales, evictions and other subresources are in ``special``.
"""
