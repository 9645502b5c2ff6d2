"""The code that depends on how asyncio implements tasks.

In reading order: ``support`` (starts and switches tasks), ``parked`` (how idle workers wait), ``hook_task`` (runs the
``start`` and ``stop`` of an instance).
"""
