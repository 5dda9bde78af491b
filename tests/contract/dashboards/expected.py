"""What tiles and the summaries of tables show, as results that the fixture ``expect`` compares."""

from tests.support.dashboards import tile_text
from tools.dashboards.states import Color

UNKNOWN = tile_text("Unknown", Color.UNKNOWN)


def summary(text):
    return {f'{{summary="{text}"}}': 1}
