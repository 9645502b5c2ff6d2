"""Runs the workloads of Helm charts with a stand-in for their programs, which tells what it finds in its container.

- ``build_proxy_spec`` (pure) replaces the programs, and says what they should find
- ``__main__`` renders the charts, runs them on a cluster and compares
"""
