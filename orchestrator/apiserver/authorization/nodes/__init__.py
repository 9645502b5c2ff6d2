"""What kubelets that connect over HTTPS may do: they read and write only what concerns the pods of their own node.

The kubelets in the cluster's own processes are trusted, and pass none of this (``Identity.remote``).

| in reading order | |
|---|---|
| ``references`` | the Secrets, ConfigMaps and other objects that a pod or a volume names |
| ``relations`` | the index from these objects to nodes |
| ``feed`` | keeps the index current by watches of the store, from the first request of such a node on |
| ``rules`` | the node authorizer |
| ``restriction`` | the admission plugin NodeRestriction, for what only the written object shows |
"""
