"""State of actors that outlives the process: the fields that are marked ``Durable``.

Modules in reading order:

- One actor: ``fields`` (finds the durable fields of a class), ``key`` (where the state is stored),
  ``keeper`` (loads, writes and erases the state), ``saver`` (saves after each message, and holds replies back),
  ``state`` (snapshots and events), ``initial`` (the values of a new actor), ``snapshot`` (the stored form),
  ``field_codec`` (encodes the fields), ``unknown_data`` (keeps the stored fields that the class lacks),
  ``read_back`` (refuses values that would not be read back),
  ``lookalikes`` (refuses declarations that store nothing), ``erasure`` (deletes descendants and ``subscriptions``).
- Asks with IDs: ``once`` (runs the handler or repeats its reply), ``replies`` (their stored form),
  ``fingerprint`` (recognizes a repeat), ``canonical`` (one encoding for equal values), ``digest`` (the hash of 0.7.0).
- Messages that are stored with the state: ``posts/``.
- A changed class: ``migrations/``. Fields with many entries: ``large/``.
- Stored work: ``schedule`` (due times on the wall clock), ``reminders``,
  ``stranded`` (refuses names under which the work would not be found again).
- One system: ``storage`` (the extension), ``journal`` (commits the changes of all actors together), ``isolation``
  (a refused key fails alone), ``wakeups`` (starts the keys whose stored work is due), ``key_listing``,
  ``prefix_listing``, ``accepted`` (what a stop waits for), ``layout`` (which keys belong to which actor).
- Databases: ``store`` (their interface), ``sqlite`` with ``sqlite_lock``, ``etcd`` with ``etcd_client``,
  ``postgres`` with ``postgres_pool``.
"""

from typing import Annotated, Final, TypeAlias, TypeVar

T = TypeVar("T")


class DurableMarker:
    """Tells ``Durable[int]`` from ``int`` at run time."""

    def __repr__(self) -> str:
        return "durable"


DURABLE_MARKER: Final = DurableMarker()

Durable: TypeAlias = Annotated[T, DURABLE_MARKER]  # noqa: UP040 (A ``type`` statement would hide the marker.)
"""The annotation of an actor's field that the system's store keeps, as in ``total: Durable[int] = 0``."""
