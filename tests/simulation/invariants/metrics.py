"""At any one instant, each verdict is the same in the metrics and on its path."""

from __future__ import annotations

from tests.simulation.exporter import describe
from tests.simulation.invariants.violation import Violation
from tests.simulation.scene import Scene
from tests.support.scraping import QUESTIONS, parse_page


def check_metrics(scene: Scene) -> None:
    """Raise Violation if the metric of a verdict contradicts the response to its probe."""
    page = parse_page(scene.exporter.get("/metrics").body.decode())
    for question, metric in QUESTIONS.items():
        for labels, value in page.samples.get(metric, ()):
            target = f"/health/{question}?agent={labels['agent']}"
            response = scene.exporter.get(target)
            if bool(value) != (response.status_code == 200):
                raise Violation(
                    "metric contradicts probe", f"{metric} is {value}, but {target} is {describe(response)}"
                )
