"""When Prometheus ends a series with a staleness marker. Without a marker, queries find the series for five minutes.

Prometheus 2.42 and 3.14 behave alike:

===================================================  ===================================================
Event                                                Marker
===================================================  ===================================================
A scrape fails, or lacks the series.                 with that scrape
A target is removed, or gets other labels.           up to 2.1 scrape intervals after its last scrape
A scrape job is removed, or gets another job_name.   none
Prometheus restarts before it has written a marker.  none
===================================================  ===================================================

A reload alone ends no series. If it changes the settings of a scrape job, the next markers of that job are late, too.

promtool cannot play two details: Prometheus dates a late marker back to the first missed scrape, and a restart also
leaves the results of rules without markers.
"""

from enum import Enum


class Markers(Enum):
    """When the series of a removed target end. The value is how many missed scrapes they outlast."""

    PROMPT = 0
    """Before the next evaluation, as if Prometheus scrapes much more often than it evaluates."""

    LATE = 2
    """The latest that Prometheus writes a marker."""

    NEVER = None
    """The target has gone with its scrape job, or while Prometheus restarted."""
