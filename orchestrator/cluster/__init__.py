"""Puts a cluster together: creates every component and decides in which process it runs.

``cluster`` is the composition root: it wires the whole supervision tree. ``components`` creates the components of one
process, with what ``nodes`` (kubelets and runtimes), ``network`` (proxy and DNS), ``identities``, ``mailboxes`` and
``specs`` (restart policy) provide; ``pki`` makes the certificates, and ``early_listener`` prepares the port and keys of
a cluster that starts later. ``fleet`` runs the nodes that somebody adds to a simulated cluster. ``addons`` starts the
components that need custom kinds: the controllers of KWOK's Stages (from ``kwok_stages``) and the Gateway API router
(from ``network``). ``placement`` assigns components to worker processes, which ``worker`` sets up. ``membership`` joins
several processes to one control plane. ``status_report`` and ``metrics`` answer ``podium status`` and ``kubectl top``.
Called by ``daemon``, ``embedding`` and ``bench``; may import every other package.
"""
