"""Seeded situations for ``podium why``.

``scenario`` draws a healthy application, a function of ``faults`` breaks one field of one object, and ``check`` judges
the answers: ``python -m tests.diagnostics.generated --first 1000 --seeds 100``.
"""
