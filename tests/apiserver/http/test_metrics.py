from __future__ import annotations

from orchestrator.apiserver.exposition import encode_metrics
from orchestrator.apiserver.http import metrics
from orchestrator.apiserver.http.metrics import RequestMetrics

GET = ("get", "apps", "v1", "deployments", "scale")
LABELS = 'resource="deployments",subresource="scale",verb="GET",version="v1"'


def render_lines(requests: RequestMetrics) -> list[str]:
    return encode_metrics(requests.collect_metrics()).decode().splitlines()


def test_requests_are_counted_by_code_and_timed_without_it() -> None:
    requests = RequestMetrics()
    for code, seconds in ((200, 0.01), (404, 0.3)):
        requests.observe((*GET, code), seconds)
    lines = render_lines(requests)
    assert f'apiserver_request_total{{code="404",group="apps",{LABELS}}} 1.0' in lines
    assert f'apiserver_request_duration_seconds_bucket{{group="apps",le="0.025",{LABELS}}} 1.0' in lines
    assert f'apiserver_request_duration_seconds_bucket{{group="apps",le="+Inf",{LABELS}}} 2.0' in lines
    assert f'apiserver_request_duration_seconds_sum{{group="apps",{LABELS}}} 0.31' in lines
    assert f'apiserver_request_duration_seconds_count{{group="apps",{LABELS}}} 2.0' in lines


def test_series_without_end_become_one() -> None:
    requests = RequestMetrics()
    for number in range(metrics.MAX_SERIES + 5):
        requests.observe(("get", "", "v1", f"r{number}", "", 200), 1.0)
    totals = [line for line in render_lines(requests) if line.startswith("apiserver_request_total")]
    assert len(totals) == metrics.MAX_SERIES + 1
    assert totals[-1].endswith(" 5.0")
