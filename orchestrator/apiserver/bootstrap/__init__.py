"""The objects that a new cluster starts with: namespaces, roles, priority classes, flow control, the API's Service.

``ApiServer`` creates them at its start. Only the last four modules do I/O.

| in reading order | |
|---|---|
| ``roles`` | the default roles and bindings |
| ``flow_control`` | the default priority levels and flow schemas |
| ``endpoints`` | the endpoints of the Service ``default/kubernetes`` |
| ``objects`` | all other objects, and the complete list |
| ``role_updates`` | adds what stored roles and bindings lack after an upgrade |
| ``misplaced_objects`` | removes cluster-scoped objects that are stored below a namespace |
| ``default_objects`` | writes the objects |
| ``endpoint_reconciler`` | keeps the endpoints equal to the addresses of the live API servers |
| ``identity_lease`` | publishes the Lease by which clients discover the server |
"""
