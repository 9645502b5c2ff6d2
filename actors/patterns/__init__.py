"""Common ways to combine actors. ``actors`` exports their public names.

``many`` (asks many refs at once), ``groups`` (named sets of actors), ``stream`` (sends with backpressure), ``topic``
(publish and subscribe), ``pool`` (workers behind one address) with ``job_time`` (the time limit of a job) and
``job_handler`` (observes a worker's jobs), ``machine`` (state machines), ``tasks`` (the tasks of objects that are not
actors; import it by its path).
"""
