"""An upstream DNS server with a fixed response code."""

import asyncio
import contextlib

from dns.message import from_wire, make_response
from dns.rcode import Rcode


@contextlib.asynccontextmanager
async def serve_response_code(code):
    class Server(asyncio.DatagramProtocol):
        def datagram_received(self, data, address):
            reply = make_response(from_wire(data))
            reply.set_rcode(Rcode[code])
            transport.sendto(reply.to_wire(), address)

    transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(Server, local_addr=("127.0.0.1", 0))
    with contextlib.closing(transport):
        yield f"127.0.0.1:{transport.get_extra_info('sockname')[1]}"
