"""Liveness, readiness and startup probes.

In reading order: ``schedule`` (pure: due times and thresholds), ``restoring`` (pure: results from before a restart),
``manager`` (runs the due probes), ``prober`` (the interface, and its simulated implementation), ``network_prober`` (for
real containers) with ``http_probe`` and ``grpc_health``.
"""
