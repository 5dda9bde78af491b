"""What a cluster with ACLs needs beyond the user's settings: files for its tokens, and an allowed network."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from urllib.parse import quote_plus

from nomad_exporter.cli.init.survey import Cluster
from nomad_exporter.discovery.trust import needs_allow
from nomad_exporter.nomad.agent import Credentials

SUGGESTED_TOKEN_FILE = Path("nomad-token")
"""Where the token goes if flags or variables configure the cluster, and name no token file."""

SUGGESTED_JOBS_TOKEN_FILE = Path("nomad-jobs-token")
"""Where the jobs token goes in the same case."""


def suggest_token_files(cluster: Cluster, *, is_listed_in_file: bool) -> dict[str, Path]:
    """Return a file for each token that the cluster may need and has no file for, by its key in the configuration."""
    if not cluster.may_have_acls:
        return {}
    credentials = [agent.credentials for agent in cluster.agents]
    suggested = {}
    if not all(each.token_file for each in credentials):
        suggested["token_file"] = SUGGESTED_TOKEN_FILE
    if cluster.are_jobs_read and not any(each.jobs_token_file for each in credentials):
        suggested["jobs_token_file"] = SUGGESTED_JOBS_TOKEN_FILE
    if not is_listed_in_file:
        return suggested
    # Each cluster gets files of its own. They are absolute, because the configuration may be in another directory.
    return {key: Path.cwd() / f"{file}-{quote_plus(cluster.name)}" for key, file in suggested.items()}


def would_need_allow(cluster: Cluster) -> bool:
    """Return whether a seed names no network, although it needs one as soon as it has a token."""
    for seed in cluster.seeds:
        agent = replace(seed.agent, credentials=Credentials(token_file=SUGGESTED_TOKEN_FILE))
        if not seed.allow and needs_allow(replace(seed, agent=agent), agent.address):
            return True
    return False
