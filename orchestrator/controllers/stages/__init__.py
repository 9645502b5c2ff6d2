"""Stages of KWOK: objects that say how pods and nodes change by themselves. Used with simulated nodes.

``stage`` reads a Stage, ``queries`` evaluates its expressions, for CEL on ``typed_objects``, ``lifecycle`` chooses the
next Stage of an object with its delay, and ``steps`` works out the changes from the templates, which have the
``functions`` of KWOK. These are pure. ``controllers`` has the controllers that perform the changes, and ``claims``
tells the kubelets which pods follow Stages.
"""
