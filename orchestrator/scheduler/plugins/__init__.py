"""The plugins of the default profile, one module each. ``profiles.plugin_points`` lists them in kube-scheduler's order.

``spread_constraints``, ``spread_groups``, ``spread_reasons`` and ``hard_groups`` are parts of ``topology_spread``.
"""
