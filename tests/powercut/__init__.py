"""Simulates power cuts below the real log: a virtual file system records SQLite's writes, loses some of them at a
random moment, and the log is opened again.

``disk`` decides what a disk has after a cut, ``vfs`` connects it with SQLite (apsw), ``workload`` writes to a log and
checks its content afterwards, ``simulation`` runs a seed. ``kill`` kills real processes, and ``fuzz`` corrupts data.
"""
