"""Manages the nftables tables that belong to this cluster.

| module, in reading order | contents |
|---|---|
| ``ruleset`` | pure: a table's chains, sets and maps, and the commands that turn one state into another |
| ``union`` | pure: a table as the union of fragments, which can be replaced one by one |
| ``kernel`` | loads commands with libnftables or the program ``nft``, one transaction each |
| ``loader``, ``worker`` | the process that runs libnftables |
| ``bridges`` | makes traffic inside a bridge visible to the rules |
| ``hairpin`` | lets a bridge send a pod's packets back to that pod |
| ``flows`` | ends UDP flows to endpoints that are gone |
| ``timeouts`` | keeps half-closed TCP connections translated |
"""
