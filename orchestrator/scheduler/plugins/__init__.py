"""The plugins of the default profile, one file each; ``profiles.py`` puts them in kube-scheduler's order.

``spread_constraints``, ``build_soft_groups`` and ``build_hard_groups`` are parts of ``topology_spread``.
"""
