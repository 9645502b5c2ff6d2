"""Virtual time for embedded clusters, and for the programs that use them.

In reading order:

- ``clock``, ``ready_callbacks`` (jump from timer to timer), ``advancing_transport`` (lets time advance during a
  request)
- ``idle`` (pauses the heartbeats of a healthy cluster)
- ``handlers`` (what still ran when a ``wait`` failed)
- ``pace``, ``auto_advance``, ``wait_extension`` (for HTTPS clients, which run in real time)
- ``guest``, ``guest_loop``, ``wall_clock_patch`` (for Python programs that run on the cluster's clock)
"""
