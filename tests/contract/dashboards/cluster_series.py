"""Hand-made series about one region, its agents and its nodes, as input for the queries of dashboards."""

EAST = 'nomad_cluster="prod", nomad_region="east"'

HEALTHY = {
    f'nomad_cluster_state{{{EAST}, state="ok"}}': 1,
    f"nomad_cluster_nodes{{{EAST}}}": 1,
    f'nomad_cluster_jobs{{{EAST}, condition="unknown"}}': 0,
    f'nomad_job_state{{{EAST}, nomad_job="api", condition="ok"}}': 1,
}


def agent(name, ready, role="client", instance="a"):
    labels = f'nomad_cluster="prod", agent="{name}", instance="{instance}"'
    series = {f"nomad_agent_{verdict}{{{labels}}}": ready for verdict in ("live", "ready")}
    series[f"nomad_exporter_agent_info{{{labels}}}"] = 1
    series[f"nomad_agent_safe_to_stop{{{labels}}}"] = 1
    if role:
        series[f'nomad_agent_info{{{labels}, nomad_region="east", role="{role}"}}'] = 1
    return series


def node(name, condition="ready", pool="web", exporter="a"):
    labels = f'{EAST}, agent="{name}", condition="{condition}", instance="{exporter}"'
    if pool:
        labels += f', node_pool="{pool}"'
    return {f"nomad_node_condition{{{labels}}}": 1}


def room(name, allocated, free, job="agents", status="ready"):
    """Return the telemetry of a client with this memory in MiB, and with an eighth of its CPU allocated."""
    labels = f'{EAST}, agent="{name}", job="{job}", node_status="{status}"'
    values = {"allocated_memory": allocated, "unallocated_memory": free, "allocated_cpu": 1, "unallocated_cpu": 7}
    return {f"nomad_client_{metric}{{{labels}}}": value for metric, value in values.items()}


TWO_CLIENTS = node("c1") | room("c1", 20, 80) | node("c2") | room("c2", 280, 20)
