"""Measures how the cost of one object grows with the number of objects.

``axis.py`` defines an axis, ``axes/`` holds all axes, and ``clusters.py`` and ``objects.py`` have their building
blocks. ``usage.py`` measures CPU time and memory, ``scans.py`` counts executed lines for CI, and ``worker.py`` runs
either measurement in a new process.
"""
