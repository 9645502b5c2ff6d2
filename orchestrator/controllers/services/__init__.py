"""Controllers of Services and their addresses.

- ``endpointslice`` and, for the older API, ``endpoints`` list the pods behind each Service. ``membership`` (pure)
  selects these pods for both, and ``zone_hints`` (pure) divides them among zones.
- ``endpointslice_mirror`` copies the Endpoints that users write for Services without a selector into slices.
- ``service_ranges`` and ``ip_addresses`` maintain the ServiceCIDR and IPAddress objects.
- ``load_balancer`` gives Services of type LoadBalancer an address, unless ``installed_balancers`` finds another.
- ``network_policy`` reports NetworkPolicies that nothing enforces.
"""
