"""Whether clients reach a Service or an Ingress whose objects are in order.

``connection`` tries a connection to a pod, and ``address`` says where the user can connect. ``shared_address`` finds
pods that have the same address.
"""
