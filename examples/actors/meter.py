"""A service without a framework, with Prometheus and OpenTelemetry: ``python -m examples.actors.meter``.

Clients send one number a line over TCP, and a slow actor adds them up. At SIGTERM or Ctrl-C the service finishes all
numbers that it has confirmed, and prints their sum. Spans are printed; a real service would export them with OTLP.
"""

import argparse
import asyncio
import logging

from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import ConsoleSpanExporter, SimpleSpanProcessor
from prometheus_client import REGISTRY, start_http_server

from actors import Actor, Exit, Ref, System, Tell
from actors.metrics import Metrics

tracer = trace.get_tracer("meter")


class Use(Tell):
    amount: int


class Meter(Actor):
    total = 0

    async def receive(self, message: Use) -> None:
        await self.context.clock.sleep(0.01)  # stands for a slow database
        self.total += message.amount

    async def stop(self, exit: Exit) -> None:
        print(f"total {self.total}")


async def serve(meter: Ref[Use], reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
        async for line in reader:
            if line.strip().isdigit():
                with tracer.start_as_current_span("request"):  # The span of the handler becomes its child.
                    await meter.tell(Use(int(line)))
                writer.write(b"ok\n")
            else:
                writer.write(b"expected a number\n")
            await writer.drain()
    except ConnectionError:
        pass
    finally:
        writer.close()


async def main(port: int, metrics_port: int) -> None:
    async with System("meter", drain_seconds=20.0) as system:
        meter = await system.spawn(Meter, name="meter")
        REGISTRY.register(Metrics(system))
        metrics, _ = start_http_server(metrics_port, "127.0.0.1")
        clients: set[asyncio.Task[None]] = set()

        def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            client = asyncio.create_task(serve(meter, reader, writer))
            clients.add(client)
            client.add_done_callback(clients.discard)

        server = await asyncio.start_server(accept, "127.0.0.1", port)
        print(f"port {server.sockets[0].getsockname()[1]} metrics {metrics.server_port}", flush=True)
        await system.until_signal()
        server.close()  # First stop what feeds the actors; the end of the block then drains them.
        for client in clients:
            client.cancel()
    metrics.shutdown()
    metrics.server_close()


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--port", type=int, default=7000)
    parser.add_argument("--metrics-port", type=int, default=9100)
    options = parser.parse_args()
    logging.basicConfig(level=logging.INFO)
    provider = TracerProvider()
    provider.add_span_processor(
        SimpleSpanProcessor(ConsoleSpanExporter(formatter=lambda span: f"{span.to_json(None)}\n"))
    )
    trace.set_tracer_provider(provider)  # before the system starts
    asyncio.run(main(options.port, options.metrics_port))
