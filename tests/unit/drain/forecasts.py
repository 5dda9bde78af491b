"""A cluster of two clients, and the forecast for its jobs if the client c1 is drained."""

from __future__ import annotations

from tests.support.drain_layouts import Cluster

YES, NO, UNKNOWN = "interrupted", "down", "not_judged"


def cluster_with(**fields_of_c2):
    cluster = Cluster()
    cluster.add_client("c1")
    cluster.add_client("c2", **fields_of_c2)
    return cluster


def reasons(cluster):
    return {job.labels["nomad_job"]: job.reason for job in cluster.ask().jobs}


def constraint(left, operator, right=""):
    return {"Constraints": [{"LTarget": left, "Operand": operator, "RTarget": right}]}
