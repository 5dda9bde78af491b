import pytest

from tests.support.check_server import CheckServer


@pytest.fixture
def server():
    return CheckServer()


@pytest.fixture(params=["nomad", "consul"])
def provider(request):
    return request.param
