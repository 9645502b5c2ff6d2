"""Enforces NetworkPolicies between pods that have addresses on a bridge of this machine, with nftables.

| module, in reading order | contents |
|---|---|
| ``pod`` | pure: what the rules need to know of a pod |
| ``announcements`` | pure: the addresses that kubelets have given to pods, before the statuses show them |
| ``ports``, ``peers`` | pure: the matches of a policy rule's ports and peers |
| ``rules`` | pure: the rules of one policy, and of one address |
| ``compiler`` | pure: which of these rules a change of policies, pods and namespaces affects |
| ``waiting`` | pure: which starting pods must wait while the kernel lacks the current rules |
| ``record`` | the namespaces that have policies, for static pods that start without an API server |
| ``filter`` | loads the rule set into the kernel |
| ``enforcer`` | the actor that watches them and keeps the kernel's rules up to date |

``orchestrator/network/proxy/nftables`` has the rule set's type and the program that loads it.
"""
