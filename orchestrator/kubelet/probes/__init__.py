"""Liveness, readiness and startup probes.

In reading order: ``schedule`` (pure: due times and thresholds), ``manager`` (runs the due probes), ``prober`` (the
interface, and its simulated implementation), ``network_prober`` (for real containers) with ``http_probe`` and
``grpc_health``.
"""
