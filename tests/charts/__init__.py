"""Runs the workloads of Helm charts with a stand-in for their programs, which reports what it finds in its container.

- ``stand_in`` (pure) replaces the programs, and lists what they should find
- ``__main__`` renders the charts, runs them on a cluster and compares
"""
