"""Server-side apply and the tracking of field managers, with the semantics of structured-merge-diff. Pure.

In reading order:

- ``apply``: applies a configuration, and updates ``metadata.managedFields`` for other writes
- ``field_sets``: sets of fields in the ``fieldsV1`` format
- ``leaf``, ``layouts``, ``deduced``: list, compare and merge values by their type, or without a schema
- ``interleaving``: the order of a merged list
- ``scale``: the managers of a workload's replicas as those of its Scale
- ``type_mismatches``: the errors of a configuration that does not match its type
"""
