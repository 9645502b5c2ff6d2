from tests.http.limits.transports import each_transport

__all__ = ["each_transport"]
