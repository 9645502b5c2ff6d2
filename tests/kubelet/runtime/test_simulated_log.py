from orchestrator.kubelet.runtime.runtime import LogOptions
from orchestrator.kubelet.runtime.simulated_log import SimulatedLog


async def test_lines_of_one_instant_have_increasing_timestamps():
    log = SimulatedLog()
    for _ in range(50):
        log.write(1_800_000_000.0, "a\nb")
    text = b"".join([chunk async for chunk in log.read(LogOptions(timestamps=True))])
    timestamps = [line.split()[0] for line in text.splitlines()]
    assert len(set(timestamps)) == 100
    assert timestamps == sorted(timestamps)
