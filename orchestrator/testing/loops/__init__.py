"""Runs the cluster of an async test on the test's event loop, from before its fixtures until after their teardown.

In reading order: ``selection`` (finds or creates that loop), ``threads`` (the loop of a test without a seed),
``idle_portal`` (runs the loop for synchronous code), ``fixture_hooks`` (pytest hooks around the test's other fixtures),
``awaiting`` (async fixtures of a synchronous test).

Used by ``orchestrator.testing.provisioning``.
"""
