"""Common ways to combine actors. ``actors`` exports their public names.

``many`` (asks many refs at once), ``groups`` (named sets of actors), ``stream`` (sends with backpressure), ``topic``
(publish and subscribe) with ``topic_records`` and ``topic_store``, ``pool`` (workers behind one address), ``machine``
(state machines), ``tasks`` (the tasks of objects that are not actors; import it by its path).
"""
