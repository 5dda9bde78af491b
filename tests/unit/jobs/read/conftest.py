import pytest

from tests.support.job_server import JobServer


@pytest.fixture
def server():
    return JobServer()
