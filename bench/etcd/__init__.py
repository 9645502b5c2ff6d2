"""The benchmark of control planes on etcd: ``clusters`` starts them, and ``workloads`` measures them."""
