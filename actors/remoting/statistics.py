"""Statistics of connections, as frozen records."""

from actors.encoding.report import Report


class PeerStatistics(Report, frozen=True):
    node: str
    credit: int
    """Bytes of messages that may be sent now; at 0 or less, messages wait."""
    owed: int
    """Bytes of received messages for which credit was not returned yet."""
    waiting: int
    """Messages in the outbox."""
    waiting_bytes: int
    asked: int
    """Asks of local actors that the peer has not answered."""
    open_asks: int
    """Asks of the peer that are not answered here."""
    watching: int
    """Actors of the peer that local actors watch."""
    watched: int
    """Local actors that the peer watches."""


class RemotingStatistics(Report, frozen=True):
    connections: int
    """Includes connections in their handshake and those being closed."""
    handshakes: int
    """Connections that are not authenticated yet."""
    peers: tuple[PeerStatistics, ...]
    refusals: dict[str, int]
    """Rejected and broken connections since the start, by code."""
