"""What our Nomad jobs need to survive an outage of the servers, and the edit that they ask for on an older Nomad."""

from __future__ import annotations

import re

FIRST_RELEASE_WITH_ONCE = (1, 10, 2)
"""The first release of Nomad whose templates have the setting ``once``."""

MARK = "# Nomad {}.{}.{}+".format(*FIRST_RELEASE_WITH_ONCE)
"""The comment on each line that an older Nomad does not support."""


def without_marked_lines(job: str) -> str:
    """Return a job's file for a Nomad that is older than ``FIRST_RELEASE_WITH_ONCE``."""
    return "".join(line for line in job.splitlines(keepends=True) if MARK not in line)


def assert_survives_outage(job: str) -> None:
    """Assert that a job reads each variable once, and that it marks exactly the lines that this takes."""
    templates = re.findall(r"template \{.*?\n +#?\}", job, re.DOTALL)
    with_secrets = [template for template in templates if "nomadVar" in template]
    has_secrets = "nomadVar" in job
    older = without_marked_lines(job)

    assert [template for template in templates if re.search(r"once += true", template)] == with_secrets
    assert bool(with_secrets) is has_secrets
    assert ("${attr.nomad.version}" in job) is has_secrets
    assert bool(re.search(r"keep.templates.alive.in.an.outage", older, re.IGNORECASE)) is has_secrets
    assert not re.search(r"once +=|attr\.nomad\.version", older)
    assert older.count("nomadVar") == job.count("nomadVar")
    assert older.count("{") == older.count("}")
