"""Seeded situations for ``podium why``.

``scenario`` draws a healthy application, a function of ``faults`` breaks one field of one object, and ``check`` judges
the answers. ``simulation`` is the entry point of ``make simulate-why``.
"""
