"""A pytest plugin that makes the timeouts of pytest-timeout reliable in asynchronous tests.

pytest-timeout raises one exception from a SIGALRM handler. An event loop or an actor's supervisor may catch that
exception, after which the test would continue to hang, or even pass. This plugin repeats the alarm, fails every test
that received an alarm, and interrupts the session if the test still does not end.
"""

import signal

import pytest

TIMEOUT_SECONDS_BY_MARK = {"nightly": 7200, "operators": 3600, "e2e": 600, "slow": 600}
"""Other tests have the ``timeout`` of pyproject.toml. A test's own ``timeout`` mark takes precedence."""
REPEAT_SECONDS = 30
"""The time between alarms, in which the test can clean up."""
MAX_ALARMS = 5
ALARM_COUNT = pytest.StashKey[int]()
SETTINGS = pytest.StashKey[object]()


def pytest_collection_modifyitems(items):
    for item in items:
        timeouts = [seconds for mark, seconds in TIMEOUT_SECONDS_BY_MARK.items() if item.get_closest_marker(mark)]
        if timeouts and not item.get_closest_marker("timeout"):
            item.add_marker(pytest.mark.timeout(min(timeouts)))


@pytest.hookimpl(wrapper=True)
def pytest_timeout_set_timer(item, settings):
    result = yield
    if settings.method != "signal":
        return result
    item.stash[SETTINGS] = settings
    fail_test = signal.getsignal(signal.SIGALRM)

    def handle_alarm(signal_number, frame):
        __tracebackhide__ = True
        try:
            fail_test(signal_number, frame)  # Returns if a debugger is attached.
        except pytest.fail.Exception:
            item.stash[ALARM_COUNT] = item.stash.get(ALARM_COUNT, 0) + 1
            signal.setitimer(signal.ITIMER_REAL, min(REPEAT_SECONDS, settings.timeout))
            if item.stash[ALARM_COUNT] > MAX_ALARMS:  # Event loops and actors let only this exception through.
                raise KeyboardInterrupt(f"Timeout: {item.nodeid} does not end") from None
            raise

    signal.signal(signal.SIGALRM, handle_alarm)
    return result


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_teardown(item):
    """Give the teardown a timeout of its own, because pytest-timeout cancels the timer when a test fails."""
    if SETTINGS in item.stash and not item.stash[SETTINGS].func_only:
        item.ihook.pytest_timeout_set_timer(item=item, settings=item.stash[SETTINGS])


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    if call.excinfo is not None and SETTINGS in item.stash:
        signal.setitimer(signal.ITIMER_REAL, 0)  # An alarm while the traceback is formatted would crash pytest.
    report = yield
    if item.stash.get(ALARM_COUNT, 0) and not report.failed:
        report.outcome = "failed"
        report.longrepr = "Timeout: the test exceeded its timeout, and the exception was caught"
    item.stash[ALARM_COUNT] = 0
    return report
