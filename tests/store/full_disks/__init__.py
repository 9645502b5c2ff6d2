"""Fills the disks of real stores and their recorders at every kind of write: ``make simulate-full-disks``.

Each member has a small tmpfs with its SQLite files, so the errors are the kernel's. Time is virtual and no thread runs,
so a seed repeats exactly. ``disk`` (a tmpfs whose free space the run controls), ``member`` (a store and its recorder on
such a disk), ``clients`` (their requests, and the checks of the answers), ``simulation`` (runs a seed).
"""
