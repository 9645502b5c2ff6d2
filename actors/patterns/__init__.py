"""Common ways to combine actors. ``actors`` exports their public names.

``many`` (asks many refs at once), ``topic`` (publish and subscribe) with ``topic_store``, ``machine`` (state machines),
``tasks`` (the tasks of objects that are not actors; import it by its path).
"""
