"""The archive of data that a release wrote, and the fields that must survive an upgrade."""

from pathlib import Path

ARCHIVE = Path(__file__).with_name("released") / "format-3.tar.xz"
VOLATILE_METADATA = {"resourceVersion", "generation", "annotations"}
"""Metadata that controllers may change as soon as the cluster runs."""


def stable_fields(item: dict) -> dict:
    """The object without its status and the metadata that changes while a cluster runs."""
    metadata = {
        name: value for name, value in item["metadata"].items() if name not in VOLATILE_METADATA | {"managedFields"}
    }
    fields = {name: value for name, value in item.items() if name != "status"} | {"metadata": metadata}
    # Simulated containers start again with new addresses, and the controllers of endpoints follow at once.
    if item["kind"] == "EndpointSlice":
        fields["endpoints"] = pods_of(item["endpoints"])
    if item["kind"] == "Endpoints":
        states = ("addresses", "notReadyAddresses")
        fields["subsets"] = [
            (subset["ports"], pods_of(address for state in states for address in subset.get(state, ())))
            for subset in item.get("subsets") or ()
        ]
    return fields


def pods_of(endpoints) -> set[tuple[str, str]]:
    return {(endpoint["targetRef"]["uid"], endpoint["nodeName"]) for endpoint in endpoints or ()}
