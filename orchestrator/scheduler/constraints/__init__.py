"""The parsed placement constraints of pods and nodes, which the plugins evaluate.

| in reading order | |
|---|---|
| ``node_selector`` | node selectors and node affinity |
| ``taints``, ``taint_index`` | taints and tolerations, and the taints of all nodes |
| ``terms`` | inter-pod affinity terms and topology spread constraints |
| ``siblings`` | the pods that default spreading keeps apart |
| ``counters`` | the number of pods on each node that a term selects |
| ``label_index`` | an index by labels and other keys |
"""
