"""The cri runtime, which runs containers with containerd or another runtime that serves CRI v1.

It needs the extra ``cri`` of the package (grpclib, protobuf), which is imported only when this runtime is chosen.

In reading order: ``runtime`` (the interface), ``view`` (what exists in the runtime), ``watcher`` (reports changes),
``support`` (the fields of a pod that it serves), ``specification`` (builds requests), ``parsing`` (parses replies),
``files`` (of a pod on the node), ``streaming`` (exec, attach, port-forward), ``exec_processes`` (ends the processes of
exec), ``images``, ``image_store`` (loads images), ``oci`` (builds images), ``unpacking`` (image volumes),
``network`` (CNI) with ``bridges``, ``containerd`` (events, imports), ``client`` (the connection), ``address``,
``api_pb2`` (messages, generated from ``api.proto``), ``cleanup``.
"""
