"""Plays a trace of pods on simulated nodes in virtual time, to compare schedulers or to size a cluster.

In reading order:

- ``trace`` (the pods of a CSV file), ``spreadsheet`` (encodings, delimiters and the header row), ``columns`` (headers),
  ``layouts`` (Slurm's and Alibaba's files), ``cells`` (numbers with units), ``times`` (dates and times), ``errors``
- ``pools`` (the nodes), ``objects`` (Nodes and Pods), ``timing`` (the order of events), ``records`` (the result)
- ``playback`` (one run), with ``engine_player`` and ``backlog`` (the scheduler alone) or ``cluster_player``
- ``sizing`` (searches for the smallest number of nodes), ``experiment`` (several runs on all cores)
- ``summary`` (waiting time, packing and cost), ``report`` (the table and the charts)

Called by ``podium simulate --trace``.
"""
