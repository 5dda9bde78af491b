"""Hand-made series of problems, as input for the queries of dashboards."""

EAST = {"nomad_cluster": "prod", "nomad_region": "east"}


def selector(name, **labels):
    matchers = ", ".join(f'{label}="{value}"' for label, value in labels.items())
    return f"{name}{{{matchers}}}"


def problem(kind, fault, start=60, **labels):
    defaults = {**EAST, "instance": "a", "severity": "warning", "confirmed": "true", "summary": kind}
    return {selector("nomad_problem_start_timestamp_seconds", kind=kind, nomad_fault=fault, **defaults | labels): start}


def of_job(name, kind, fault, **labels):
    return problem(kind, fault, nomad_namespace="shop", nomad_job=name, **labels)


def of_kind(kind, fault):
    """Return a problem whose subject is an agent, a job or a region, as the name of its kind suggests."""
    if kind.label.startswith(("agent_", "client_", "node_", "driver_", "poll_")):
        return problem(kind.label, fault, agent=kind.label)
    if "job_" in kind.label or "deployment_" in kind.label:
        return of_job(kind.label, kind.label, fault)
    return problem(kind.label, fault)
