"""Formats the results of a run as text and as one HTML page."""

from collections.abc import Iterator, Sequence
from html import escape
from itertools import groupby

from orchestrator.bench.burner.results import JobResult, OperatorLog, OperatorRequests, RunReport
from orchestrator.bench.burner.waste import ADVICE
from orchestrator.bench.charts import render_bar_chart, render_line_chart, render_page, render_table
from orchestrator.terminal.escaping import escape_line, escape_text
from orchestrator.terminal.table import format_number_table

TEXT_ACTORS = 5
"""The number of actors that the text lists. The HTML and JSON reports list all actors."""
MIN_LIMITED_SHARE, MAX_LIMITED_SHARE = 0.9, 2.0
"""A job between these shares of its ``qps`` has measured the limit. A faster job has fitted into its ``burst``."""
EVENTS_SENTENCES = {
    True: "Kubelets record all Events.",
    False: "Kubelets record only warning Events (normalEvents: false).",
    None: "Which Events the kubelets record depends on that cluster's settings.",
}
Table = list[list[str]]


def describe_processes(count: int) -> str:
    return "1 process" if count == 1 else f"{count} processes"


def describe_conditions(report: RunReport) -> Iterator[str]:
    cluster, machine = report.cluster, report.machine
    if cluster.nodes is not None:
        subject = "A temporary cluster" if cluster.is_temporary else f"The cluster at {cluster.server}"
        nodes = f"{cluster.nodes:,} {'simulated ' if cluster.is_temporary else ''}node{'s' * (cluster.nodes != 1)}"
        processes = f" in {describe_processes(cluster.processes)}" if cluster.processes else ""
        yield f"{subject} with {nodes}{processes}. {EVENTS_SENTENCES[cluster.normal_events]}"
    if cluster.config:
        yield f"The cluster's settings are those of {cluster.config}."
    load = f", load average {machine['load_average'][0]}" if machine["load_average"] else ""
    yield f"Started at {report.started} on {machine['cores']} cores{load}."
    yield from report.notes


def describe_job(job: JobResult) -> Iterator[str]:
    rates = f"{job.requests:,} {job.type} requests in {job.seconds:,.2f} s: "
    rates += f"{job.requests_per_second:,.1f} requests per second."
    if job.pods_per_second is not None:
        rates += f" {job.ready_pods:,} pods ready or succeeded: {job.pods_per_second:,.1f} pods per second."
    yield rates
    if job.reconciled_objects is not None:
        share = f" of {job.objects:,}" if job.reconciled_objects != job.objects else ""
        yield f"{job.reconciled_objects:,}{share} objects reconciled: {job.reconciled_per_second:,.1f} per second."
    if job.operator_requests == []:
        yield "The operator sent no requests."
    if job.waited_for_qps and MIN_LIMITED_SHARE <= job.requests_per_second / job.qps_limit <= MAX_LIMITED_SHARE:
        yield f"The job's qps ({job.qps_limit:g}) limits these rates."
    if job.refused_requests:
        yield f"Further requests that were refused because of a conflict or a missing object: {job.refused_requests:,}."
    if job.retries:
        yield f"{job.retries:,} requests were repeated because the server was overloaded or a namespace was not ready."
    yield from job.notes


def build_latency_table(job: JobResult) -> Table:
    rows = [["ms from the request to", "samples", "P50", "P95", "P99", "Max"]]
    for row in job.latencies:
        samples = f"{row.samples:,}" + (f" of {row.objects:,}" if row.samples < row.objects else "")
        times = [f"{seconds * 1000:,.1f}" for seconds in (row.p50, row.p95, row.p99, row.max)]
        remark = f" ({row.unverified:,} already ready)" if row.unverified else ""
        rows.append([f"{row.kind} {row.stage}{remark}", samples, *times])
    return rows


def build_request_tables(requests: Sequence[OperatorRequests] | None, objects: int | None) -> Iterator[Table]:
    """A table for each operator."""
    for operator, group in groupby(requests or (), lambda row: row.client):
        rows = list(group)
        header = [f"requests of {operator}", "total", "per object", "conflicts", "changed nothing"]
        body = [[row.title, *_format_counts([row], objects)] for row in rows]
        yield [header, *body, ["all", *_format_counts(rows, objects)]]


def _format_counts(rows: Sequence[OperatorRequests], objects: int | None) -> list[str]:
    requests = sum(row.requests for row in rows)
    conflicts, unchanged = sum(row.conflicts for row in rows), sum(row.unchanged for row in rows)
    return [f"{requests:,}", f"{requests / objects:,.2f}" if objects else "-", f"{conflicts:,}", f"{unchanged:,}"]


def describe_operators(report: RunReport) -> Iterator[str | Table]:
    """What the operators cost beyond the jobs, as sentences and tables."""
    if peaks := report.operator_peak_bytes:
        yield f"Peak memory: {', '.join(f'{name} {size / 2**20:,.0f} MiB' for name, size in peaks.items())}"
    for operator in dict.fromkeys(row.client for row in report.operator_watches):
        rows = sorted(
            (row for row in report.operator_watches if row.client == operator), key=lambda row: -row.watch_bytes
        )
        yield [[f"watches of {operator}", "KiB"], *([row.title, f"{row.watch_bytes / 1024:,.1f}"] for row in rows)]
    phases = (("While nothing changed", report.operator_idle), ("In a restart", report.operator_restart))
    for title, phase in phases:
        if phase is not None:
            requests, cpu_seconds = sum(row.requests for row in phase.requests), sum(phase.cpu_seconds.values())
            sent = f"{requests:,} request{'s' * (requests != 1)}"
            yield f"{title}: {sent} and {cpu_seconds:.2f} CPU seconds in {phase.seconds:g} s."
            yield from build_request_tables(phase.requests, None)


def describe_waste(report: RunReport) -> list[str]:
    if (waste := report.waste) is None:
        is_judged = not report.errors and any(job.operator_requests is not None for job in report.jobs)
        return ["No waste was found in the operator's requests."] if is_judged else []
    finding = f"{waste.count:,} {ADVICE[waste.cause].finding}"
    return [f"The largest waste is {waste.request} of {waste.client}: {finding}.", waste.fix]


def describe_log(log: OperatorLog) -> str:
    return f"The log of {log.operator} is in {log.path}." + (" It ends with:" if log.last_lines else "")


def format_logs(report: RunReport) -> list[str]:
    return [
        line
        for log in report.operator_logs
        for line in (escape_line(describe_log(log)), *(f"  {escape_text(line)}" for line in log.last_lines))
    ]


def build_threshold_table(report: RunReport) -> Table:
    rows = [["threshold", "job", "samples", "ms", "limit", "result"]]
    for row in report.thresholds:
        value, result = "-" if row.value is None else f"{row.value * 1000:,.1f}", "passed" if row.passed else "FAILED"
        name = f"{row.kind} {row.stage} {row.metric}"
        rows.append([name, row.job, f"{row.samples:,}", value, f"{row.limit * 1000:,.1f}", result])
    return rows


def format_text(report: RunReport) -> str:
    lines = list(describe_conditions(report))
    for job in report.jobs:
        details = [*describe_job(job), *(format_number_table(build_latency_table(job)) if job.latencies else ())]
        details += [
            line
            for table in build_request_tables(job.operator_requests, job.objects)
            for line in format_number_table(table)
        ]
        actors = list(job.cpu_seconds_by_actor.items())[:TEXT_ACTORS]
        for title, costs in (("CPU seconds", list(job.cpu_seconds_by_process.items())), ("Busiest actors", actors)):
            if costs:
                details.append(f"{title}: {', '.join(f'{name} {seconds:.2f}' for name, seconds in costs)}")
        lines += ["", f"Job {job.name}", *(f"  {line}" for line in details)]
    if parts := list(describe_operators(report)):
        details = [line for part in parts for line in ([part] if isinstance(part, str) else format_number_table(part))]
        lines += ["", "Operators", *(f"  {line}" for line in details)]
    if report.thresholds:
        lines += ["", *format_number_table(build_threshold_table(report))]
    if advice := describe_waste(report):
        lines += ["", *advice]
    return "\n".join(lines)


def render_html(report: RunReport) -> str:
    sections = [f'<p class="error">The run failed: {escape(error)}</p>' for error in report.errors]
    if not all(threshold.passed for threshold in report.thresholds):
        sections.append('<p class="error">The run has failed a threshold.</p>')
    sections.append(f"<p>{escape(' '.join(describe_conditions(report)))}</p>")
    for log in report.operator_logs:
        lines = escape(escape_text("\n".join(log.last_lines)))
        sections.append(f"<p>{escape(describe_log(log))}</p>" + (f"<pre>{lines}</pre>" if lines else ""))
    if report.thresholds:
        sections.append(render_table(build_threshold_table(report)))
    sections += [section for job in report.jobs for section in _render_job(job)]
    if parts := [*describe_operators(report), *describe_waste(report)]:
        sections.append("<h2>Operators</h2>")
        sections += [f"<p>{escape(part)}</p>" if isinstance(part, str) else render_table(part) for part in parts]
    return render_page(f"Benchmark of {report.file}", sections)


def _render_job(job: JobResult) -> Iterator[str]:
    yield f"<h2>Job {escape(job.name)}</h2><p>{escape(' '.join(describe_job(job)))}</p>"
    yield from map(render_table, build_request_tables(job.operator_requests, job.objects))
    if job.latencies:
        yield render_line_chart("Progress", job.timeline, x_label="seconds since the first request", y_label="count")
        yield render_table(build_latency_table(job))
    for kind, rows in groupby(job.latencies, lambda row: row.kind):
        curves = {
            f"{row.stage} ({row.samples:,})": [(value * 1000, rank) for rank, value in enumerate(row.percentiles)]
            for row in rows
        }
        if len(curves) > 1:
            yield render_line_chart(f"{kind} latencies", curves, x_label="ms from the request", y_label="% of samples")
    yield render_bar_chart("CPU seconds by process", job.cpu_seconds_by_process)
    if job.cpu_seconds_by_actor:
        title = "CPU seconds of the cluster by class of actor (sampled)"
        yield render_bar_chart(title, job.cpu_seconds_by_actor, number_format="{:,.3f}")
