"""The objects that a new cluster starts with: namespaces, roles, priority classes, flow control, the API's Service.

Called by ``ApiServer`` at its start. Pure. Reading order: ``roles`` (ClusterRoles of users and components),
``build_controller_roles``, ``endpoints`` (endpoints of the Service ``default/kubernetes``), ``objects`` (all other
objects, and the complete list), ``role_updates`` (what stored roles and bindings lack after an upgrade).
"""
