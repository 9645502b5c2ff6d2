"""Plays a trace of pods on simulated nodes in virtual time, to compare schedulers or to size a cluster.

In reading order:

- ``trace`` (the pods of a CSV file), ``spreadsheet`` (encodings, delimiters and the header row), ``cells`` (numbers
  with units), ``arrivals`` (dates and times), ``errors``
- ``pools`` (the nodes), ``playback`` (one run on an embedded cluster), ``summary`` (waiting time, packing and cost)
- ``sizing`` (searches for the smallest number of nodes), ``report`` (the table and the charts)

Called by ``podium simulate --trace``.
"""
