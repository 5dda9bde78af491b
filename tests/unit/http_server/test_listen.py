"""Listening sockets: which addresses are bound, which sockets are replaced, and the texts of errors."""

from __future__ import annotations

import contextlib
import os
import re
import socket
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from nomad_exporter.http_server import listen as listen_module
from nomad_exporter.http_server.listen import CannotListen, Listen, address_of, inherited, listen


def has_ipv6() -> bool:
    try:
        with socket.create_server(("::1", 0), family=socket.AF_INET6):
            return True
    except OSError:
        return False


needs_ipv6 = pytest.mark.skipif(not has_ipv6(), reason="this machine has no IPv6")


def can_connect(family: socket.AddressFamily, address: tuple[str, int] | str) -> bool:
    with socket.socket(family, socket.SOCK_STREAM) as client:
        client.settimeout(5)
        return client.connect_ex(address) == 0


@contextlib.contextmanager
def listening(address: Listen) -> Iterator[int]:
    """Listen on ``address`` within the block, and yield the port; 0 for a Unix socket."""
    with listen(address) as bound:
        name = bound.getsockname()
        yield 0 if isinstance(name, str) else name[1]


def test_host_is_the_only_address_listened_on() -> None:
    with listen(Listen("127.0.0.1", 0)) as bound:
        host, port = bound.getsockname()

        assert host == "127.0.0.1"
        assert can_connect(socket.AF_INET, ("127.0.0.1", port))


@needs_ipv6
def test_ipv6_host_is_listened_on() -> None:
    with listening(Listen("::1", 0)) as port:
        assert can_connect(socket.AF_INET6, ("::1", port))


def test_host_name_is_resolved() -> None:
    with listen(Listen("localhost", 0)) as bound:
        assert bound.getsockname()[0] in {"127.0.0.1", "::1"}


def test_empty_host_listens_on_all_addresses() -> None:
    with listening(Listen("", 0)) as port:
        assert can_connect(socket.AF_INET, ("127.0.0.1", port))


@needs_ipv6
def test_empty_host_listens_on_ipv4_and_ipv6() -> None:
    with listening(Listen("", 0)) as port:
        assert can_connect(socket.AF_INET, ("127.0.0.1", port))
        assert can_connect(socket.AF_INET6, ("::1", port))


def test_empty_host_listens_on_ipv4_without_ipv6(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(socket, "has_dualstack_ipv6", lambda: False)

    with listening(Listen("", 0)) as port:
        assert can_connect(socket.AF_INET, ("127.0.0.1", port))


def test_closed_port_can_be_bound_again_at_once() -> None:
    with listen(Listen("127.0.0.1", 0)) as first:
        port = first.getsockname()[1]
        with socket.create_connection(("127.0.0.1", port)):
            first.accept()[0].close()

    with listening(Listen("127.0.0.1", port)) as again:
        assert again == port


def test_error_names_a_port_in_use() -> None:
    with listening(Listen("127.0.0.1", 0)) as port, pytest.raises(CannotListen) as refused:
        listen(Listen("127.0.0.1", port))

    assert str(refused.value).startswith(f"127.0.0.1:{port}: Address already in use")


def test_error_names_an_address_of_another_machine() -> None:
    with pytest.raises(CannotListen, match=r"^192\.0\.2\.1:1: Cannot assign requested address"):
        listen(Listen("192.0.2.1", 1))


def test_error_names_an_unresolvable_host() -> None:
    with pytest.raises(CannotListen, match=r"^\[::nowhere\]:9441: "):
        listen(Listen("::nowhere", 9441))


def test_unix_socket_is_listened_on(tmp_path: Path) -> None:
    path = str(tmp_path / "socket")

    with listening(Listen(path=path)):
        assert can_connect(socket.AF_UNIX, path)


def test_unix_socket_has_the_configured_address(tmp_path: Path) -> None:
    address = Listen(path=str(tmp_path / "socket"))

    with listen(address) as bound:
        assert address_of(bound) == address


@pytest.mark.parametrize("mode", [0o600, 0o660, 0o666])
def test_unix_socket_has_its_mode_whatever_the_umask(tmp_path: Path, mode: int) -> None:
    path = tmp_path / "socket"
    before = os.umask(0o077)
    try:
        with listen(Listen(path=str(path)), mode):
            assert path.stat().st_mode & 0o777 == mode
            assert list(tmp_path.iterdir()) == [path]
    finally:
        os.umask(before)


def test_link_to_a_stale_socket_is_not_replaced(tmp_path: Path) -> None:
    path, link = tmp_path / "socket", tmp_path / "link"
    with listening(Listen(path=str(path))):
        pass
    link.symlink_to(path)

    with pytest.raises(CannotListen, match="Address already in use"):
        listen(Listen(path=str(link)))


def test_stale_unix_socket_is_replaced(tmp_path: Path) -> None:
    path = str(tmp_path / "socket")
    with listening(Listen(path=path)):
        pass
    assert Path(path).is_socket()

    with listening(Listen(path=path)):
        assert can_connect(socket.AF_UNIX, path)


@pytest.mark.parametrize(
    ("address", "text"),
    [
        (Listen("", 9441), ":9441"),
        (Listen("127.0.0.1", 9441), "127.0.0.1:9441"),
        (Listen("::1", 9441), "[::1]:9441"),
        (Listen(path="/run/x.sock"), "unix:/run/x.sock"),
    ],
)
def test_address_is_formatted_like_the_setting(address: Listen, text: str) -> None:
    assert str(address) == text


@pytest.mark.parametrize("host", ["a..b", "a" * 64])
def test_error_names_an_invalid_host_name(host: str) -> None:
    with pytest.raises(CannotListen, match=rf"^{re.escape(host)}:9441: "):
        listen(Listen(host, 9441))


def test_unix_socket_in_use_is_not_replaced(tmp_path: Path) -> None:
    path = str(tmp_path / "socket")

    with listening(Listen(path=path)):
        with pytest.raises(CannotListen) as refused:
            listen(Listen(path=path))

        assert str(refused.value) == f"unix:{path}: Address already in use"
        assert can_connect(socket.AF_UNIX, path)


def test_unix_socket_with_a_full_backlog_is_not_replaced(tmp_path: Path) -> None:
    path = str(tmp_path / "socket")
    with socket.socket(socket.AF_UNIX) as busy, socket.socket(socket.AF_UNIX) as waiting:
        busy.bind(path)
        busy.listen(0)
        waiting.connect(path)

        with pytest.raises(CannotListen, match="Address already in use"):
            listen(Listen(path=path))


def test_regular_file_is_not_replaced(tmp_path: Path) -> None:
    path = tmp_path / "notes"
    path.write_text("kept")

    with pytest.raises(CannotListen, match=r"notes: Address already in use$"):
        listen(Listen(path=str(path)))

    assert path.read_text() == "kept"


@pytest.mark.parametrize(
    ("name", "reason"), [("none/socket", "No such file or directory"), ("x" * 120, "File name too long")]
)
def test_error_names_an_unusable_path(name: str, reason: str, tmp_path: Path) -> None:
    path = tmp_path / name

    with pytest.raises(CannotListen, match=rf"^unix:{path}: {reason}$"):
        listen(Listen(path=str(path)))


@pytest.mark.parametrize("pid", ["", "1"], ids=["none", "of another process"])
def test_sockets_of_another_process_are_not_inherited(pid: str) -> None:
    environment = {"LISTEN_PID": pid, "LISTEN_FDS": "1"}

    assert inherited(environment) == []


Passed = Callable[..., list[socket.socket]]


@pytest.fixture
def passed(monkeypatch: pytest.MonkeyPatch) -> Passed:
    """Return the sockets that a process inherits if systemd passes it one descriptor."""

    def inherit(descriptor: int, number: str = "1", names: str = "web") -> list[socket.socket]:
        monkeypatch.setattr(listen_module, "_FIRST_INHERITED", descriptor)
        return inherited({"LISTEN_PID": str(os.getpid()), "LISTEN_FDS": number, "LISTEN_FDNAMES": names})

    return inherit


def test_listening_socket_is_inherited(passed: Passed) -> None:
    bound = listen(Listen("127.0.0.1", 0))
    address = bound.getsockname()

    (same,) = passed(bound.detach())

    with same:
        assert same.getsockname() == address


def test_variables_of_systemd_are_removed() -> None:
    environment = {"LISTEN_PID": "1", "LISTEN_FDS": "1", "LISTEN_FDNAMES": "web", "HOME": "/"}
    inherited(environment)

    assert environment == {"HOME": "/"}


@pytest.mark.parametrize("kind", [socket.SOCK_DGRAM, socket.SOCK_SEQPACKET, socket.SOCK_STREAM])
def test_unix_socket_that_accepts_no_streams_is_refused(
    kind: socket.SocketKind, passed: Passed, tmp_path: Path
) -> None:
    path = str(tmp_path / "socket")
    bound = socket.socket(socket.AF_UNIX, kind)
    bound.bind(path)
    if kind == socket.SOCK_SEQPACKET:
        bound.listen()

    with pytest.raises(CannotListen, match=rf"^web \(unix:{path}\) accepts no connections$"):
        passed(bound.detach())


def test_udp_socket_is_refused(passed: Passed) -> None:
    bound = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    bound.bind(("127.0.0.1", 0))
    port = bound.getsockname()[1]

    with pytest.raises(CannotListen, match=rf"^web \(127\.0\.0\.1:{port}\) accepts no connections$"):
        passed(bound.detach())


def test_open_connection_is_refused(passed: Passed) -> None:
    ours, theirs = socket.socketpair()

    with theirs, pytest.raises(CannotListen, match=r"^web accepts no connections$"):
        passed(ours.detach())


def test_descriptor_that_is_no_socket_is_refused(passed: Passed, tmp_path: Path) -> None:
    fifo = tmp_path / "fifo"
    os.mkfifo(fifo)
    descriptor = os.open(fifo, os.O_RDWR)
    try:
        with pytest.raises(CannotListen, match=r"^web: Socket operation on non-socket$"):
            passed(descriptor)
    finally:
        os.close(descriptor)


def test_missing_descriptor_is_refused(passed: Passed) -> None:
    with pytest.raises(CannotListen, match=r"^file descriptor 1000000000: Bad file descriptor$"):
        passed(10**9, names="")


@pytest.mark.parametrize("number", ["", "x", "-1", "1.5", "9" * 5000])
def test_number_of_sockets_must_be_a_number(number: str, passed: Passed) -> None:
    with pytest.raises(CannotListen, match=r"^LISTEN_FDS must be a number \(got "):
        passed(3, number)


def test_abstract_address_is_formatted_as_systemd_does() -> None:
    with socket.socket(socket.AF_UNIX) as bound:
        bound.bind(f"\0nomad-exporter-{os.getpid()}")

        assert str(address_of(bound)) == f"unix:@nomad-exporter-{os.getpid()}"
