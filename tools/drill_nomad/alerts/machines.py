"""The steps that act on whole machines and programs: power cuts, reboots and restarts."""

from __future__ import annotations

import signal

from tools.drill_nomad.alerts.servers import DOCKER_IS_DOWN
from tools.drill_nomad.cluster import is_true
from tools.drill_nomad.steps import Stage, Step


def power_off(*agents: str) -> Step:
    """Return the step that kills these agents together with their tasks."""

    def step(stage: Stage) -> None:
        stage.subjects.update(agents)
        for agent in agents:
            stage.cluster.programs[agent].power_off()

    return step


def freeze(agent: str) -> Step:
    """Return the step that suspends an agent, while its tasks go on."""

    def step(stage: Stage) -> None:
        stage.subjects.add(agent)
        stage.cluster.programs[agent].freeze()

    return step


def thaw(agent: str) -> Step:
    """Return the step that lets a suspended agent go on."""
    return lambda stage: stage.cluster.programs[agent].thaw()


def power_on(*agents: str) -> Step:
    """Return the step that starts these agents again."""

    def step(stage: Stage) -> None:
        for agent in agents:
            stage.cluster.programs[agent].start()

    return step


def reboot(name: str, seconds: float) -> Step:
    """Return the step that shuts down the machine of a program in order, and starts the program after so long."""

    def step(stage: Stage) -> None:
        program = stage.cluster.programs[name]
        program.power_off(signal.SIGTERM)
        stage.pause(seconds)
        program.start()

    return step


def make_leader(server: str) -> Step:
    """Return the step that restarts each other leader until this server is elected."""

    def step(stage: Stage) -> None:
        until_servers_are_healthy(stage)
        while stage.cluster.leader() != server:
            reboot(stage.cluster.leader(), seconds=5)(stage)
            until_servers_are_healthy(stage)

    return step


def until_servers_are_healthy(stage: Stage) -> None:
    """Wait until autopilot finds that all servers are healthy voters."""

    def are_healthy() -> bool:
        servers = stage.cluster.get("/v1/operator/autopilot/health")["Servers"]
        voters = [each for each in servers if each["Healthy"] and each["Voter"]]
        return len(voters) == len(stage.cluster.layout.servers)

    stage.wait_until("all servers are healthy", lambda: is_true(are_healthy))


def until_docker_is_healthy(stage: Stage) -> None:
    """Wait until the incident's last client has found its Docker daemon."""
    path = stage.node_path("")
    stage.wait_until("Docker is healthy", lambda: stage.cluster.get(path)["Drivers"].get("docker", {}).get("Healthy"))


def break_docker(stage: Stage) -> None:
    """Let the Docker daemon of all clients fail."""
    (stage.cluster.folder / DOCKER_IS_DOWN).touch()


def mend_docker(stage: Stage) -> None:
    """Let the Docker daemon of all clients work again."""
    (stage.cluster.folder / DOCKER_IS_DOWN).unlink()


def until_docker_is_unhealthy(stage: Stage) -> None:
    """Wait until the incident's last client has noticed that its Docker daemon fails."""
    path = stage.node_path("")
    stage.wait_until("Docker is unhealthy", lambda: not stage.cluster.get(path)["Drivers"]["docker"]["Healthy"])
