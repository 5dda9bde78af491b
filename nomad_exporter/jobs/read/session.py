"""The requests of one read of jobs: which token they have, how many a read may send, and what can prevent them all."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import KW_ONLY, dataclass, replace
from functools import partial
from itertools import takewhile
from typing import TypeVar

from nomad_exporter.jobs.read.model import Obstacle
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.mistakes import RUN_INIT
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import NoLeader, NomadRequest, Session
from nomad_exporter.nomad.sizes import MIB
from nomad_exporter.regions.headers import has_leader

K = TypeVar("K")
T = TypeVar("T")

BODY_LIMIT = 32 * MIB
"""The maximum size of a response. The list of jobs has about 620 bytes for each job or run, plus its ``meta``."""

MAX_SINGLE_REQUESTS = 2000
"""How many requests about single jobs or namespaces one read may send. The next read sends the remaining requests."""

_RESERVED_SHARE = 0.25
"""The share of the timeout in which no single request begins, so that a slow server leaves no request unfinished."""

_OUT_OF_TIME = Failure(
    FailureReason.TIMEOUT,
    "no time left to read all jobs",
    remedy="Check the load of the server and of the exporter. If --poll.jobs-interval is below 30s, raise it.",
)

_AFFECTS_ONE_REQUEST = (FailureReason.STATUS, FailureReason.DECODE, FailureReason.TOO_LARGE, FailureReason.REDIRECT)
"""The failures after which a request about another job can still succeed."""

POLICY_REMEDY = (
    f"Set --nomad.jobs-token-file to a file with a valid token that has list-jobs and read-job. {RUN_INIT} Do not "
    "give these capabilities to the agent token, which clients receive."
)

OBSTACLES: Mapping[Obstacle, Failure] = {
    Obstacle.PERMISSION: Failure(
        FailureReason.UNAUTHORIZED, "no valid token has the capability list-jobs", remedy=POLICY_REMEDY
    ),
    Obstacle.VERSION: Failure(
        FailureReason.STATUS,
        "Nomad is older than 1.4",
        remedy="Upgrade the servers to Nomad 1.4 or later. To monitor no jobs, set --no-poll.jobs.",
    ),
}
"""The cause and the remedy of each obstacle. If the user has asked for jobs, a read fails with this failure."""


@dataclass(frozen=True, eq=False)
class JobRequest(NomadRequest[T]):
    """A request about jobs. Its path must have a query."""

    _: KW_ONLY
    body_limit: int = BODY_LIMIT
    out_of_time: Failure = _OUT_OF_TIME


class JobSession:
    """Sends the requests of one read of jobs through a ``Session``.

    If there is a jobs token, every request about jobs has the jobs token.
    """

    def __init__(self, session: Session, options: JobOptions) -> None:
        self._session = session
        self._options = options
        self._single_requests = 0
        self._is_interrupted = False
        self._stale = "&stale" if options.allows_stale else ""
        self.has_jobs_token = options.has_jobs_token
        self.faulty_namespaces = options.faulty_namespaces
        self.is_continuation = options.is_continuation
        self.began = session.began
        self.failure: Failure | None = None
        """The first failure that has left a gap in the answer."""

    def get(self, request: JobRequest[T]) -> T | Failure:
        """Send a request, and return its decoded reply. The reply of a server without a leader is a failure."""
        complete = replace(request, path=request.path + self._stale, decode=partial(_decode_current, request.decode))
        return self._session.get(complete, with_jobs_token=self.has_jobs_token)

    def get_from_leader(self, request: JobRequest[T]) -> T | Failure:
        """Send a request that the server must pass to its leader."""
        return self._session.get(request, with_jobs_token=self.has_jobs_token)

    def get_within(self, request: JobRequest[T], share: float) -> T | Failure:
        """Send a request that may take only this ``share`` of the read's time."""
        usual = self._session.request_timeout
        self._session.request_timeout = share * self._session.timeout
        outcome = self.get(request)
        self._session.request_timeout = usual
        return outcome

    def get_with_agent_token(self, request: NomadRequest[T]) -> T | Failure:
        """Send a request that is not about jobs, and so must not have the jobs token."""
        return self._session.get(request)

    def get_each(self, keys: Iterable[K], get: Callable[[JobSession, K], T]) -> Iterator[tuple[K, T]]:
        """Yield each key with the outcome of ``get``. If the options allow it, several requests run at a time."""
        options = self._options
        return options.parallel.get_each(self._session, keys, lambda each, key: get(JobSession(each, options), key))

    @property
    def can_get_single(self) -> bool:
        """Whether this read may send another request about a single job or namespace."""
        return not self._is_interrupted and self.budget_left > 0

    @property
    def budget_left(self) -> float:
        """The share of the time for single requests that is left, or of their number if that share is smaller."""
        return min(_share_of_time_left(self._session), 1 - self._single_requests / MAX_SINGLE_REQUESTS)

    def get_single(self, request: JobRequest[T]) -> T | Failure:
        """Send a request about a single job or namespace. Report any failure except a denial."""
        outcome = self.get(request)
        self._record_single(outcome)
        return outcome

    def get_singles(self, keys: Iterable[K], request: Callable[[K], JobRequest[T]]) -> Iterator[tuple[K, T | Failure]]:
        """Yield each key with the outcome that ``get_single`` has for it, for as long as the read may go on."""
        allowed = takewhile(lambda _: self.can_get_single, keys)
        for key, outcome in self.get_each(allowed, lambda session, key: session.get(request(key))):
            self._record_single(outcome)
            yield key, outcome

    def _record_single(self, outcome: object) -> None:
        self._single_requests += 1
        if isinstance(outcome, Failure) and not is_denied(outcome):
            self.report(outcome)
            if outcome.is_leaderless or outcome.reason not in _AFFECTS_ONE_REQUEST:
                self._is_interrupted = True

    def report(self, failure: Failure) -> None:
        """Record a failure that leaves a gap in the answer, but does not end the read."""
        if self.failure is None:
            self.failure = replace(failure, has_partial_response=True)


def has_time_for_single(session: Session) -> bool:
    """Return whether a session has enough time left to begin one of many requests about single things."""
    return _share_of_time_left(session) > 0


def _share_of_time_left(session: Session) -> float:
    if session.seconds_left <= 0:
        return 0.0
    return (session.seconds_left / session.timeout - _RESERVED_SHARE) / (1 - _RESERVED_SHARE)


def is_denied(outcome: object) -> bool:
    """Return whether a request has failed because the token is rejected or lacks a capability."""
    return isinstance(outcome, Failure) and outcome.reason is FailureReason.UNAUTHORIZED


def is_token_at_fault(outcome: object) -> bool:
    """Return whether a request was denied, or was not sent because a file with a credential cannot be used."""
    return is_denied(outcome) or (isinstance(outcome, Failure) and outcome.reason is FailureReason.CREDENTIALS)


def _decode_current(decode: Callable[[Reply], T], reply: Reply) -> T:
    if not has_leader(reply):
        raise NoLeader  # Without a leader, an allocation that has failed would still be listed as running.
    return decode(reply)
