"""Everything that needs attention in a cluster or a namespace, with one entry for each root cause.

``podium why`` without an argument, ``podium status`` and the first screen of the web page show this list. It has no
rules of its own: ``problems`` runs the diagnosis of each object and the map's checks of its references, and
``snapshot`` answers their reads from a few lists. A survey connects to no pod.
"""
