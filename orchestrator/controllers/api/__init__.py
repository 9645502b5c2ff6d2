"""Controllers that maintain the API itself, or that serve objects of all kinds.

| module | controller |
|---|---|
| ``garbage_collector`` | deletes objects whose owners are gone, by the pure ``collection_rules`` |
| ``aggregated_client``, ``aggregated_caches`` | (no controllers) read and delete the objects of aggregated APIs |
| ``crd`` | establishes CustomResourceDefinitions, and deletes their objects |
| ``storage_migration`` | stores all objects of a resource in its storage version |
| ``api_services`` | keeps an APIService for each group version that is served |
| ``policy_types`` | checks the expressions of admission policies against the types of the objects |
"""
