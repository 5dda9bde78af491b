"""Fuzz what agents and clients send: recordings with mutations, and HTTP messages in odd framings.

``python -m tools.fuzz --seconds 120 --seed 1`` prints a summary. It ends at the first input that breaks a promise.
"""

from __future__ import annotations

import argparse
import sys
import time
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from random import Random
from typing import Any
from urllib.parse import urlsplit

from nomad_exporter.nomad.sources import SELF, Reply, Source
from tests.support.exporter import running
from tests.support.framing import odd_request, odd_response, request_outcome, response_outcome
from tests.support.fuzzing import STATUSES, bodies, mutated, outcome
from tools.catalogue import ONE_ENDPOINT_SOURCES
from tools.progress import announce


@dataclass(frozen=True, slots=True)
class Trial:
    """An input, and the function that tries it: it returns the outcome, or raises if a promise is broken."""

    name: str
    data: bytes
    run: Callable[[], object]


Fuzzer = Callable[[Random], Trial]


def fuzz_body(rng: Random) -> Trial:
    """Return a poll whose response has a recorded body with mutations."""
    source: Source[Any] = rng.choice(ONE_ENDPOINT_SOURCES)
    reply = Reply(200 if rng.random() < 0.9 else rng.choice(STATUSES), mutated(rng, bodies(source)))
    return Trial(f"{source}, body", reply.body, lambda: outcome(source, reply) or "answer")


def fuzz_response(rng: Random) -> Trial:
    """Return a poll whose response has an odd framing."""
    response = odd_response(rng, rng.choice(bodies(SELF)))
    return Trial("response", response, lambda: response_outcome(response) or "reply")


def fuzz_request(address: tuple[str, int]) -> Fuzzer:
    """Return a fuzzer of requests to the exporter at ``address``."""

    def fuzz_one(rng: Random) -> Trial:
        request = odd_request(rng, rng.choice(bodies(SELF)))
        return Trial("request", request, lambda: request_outcome(address, request) or "closed")

    return fuzz_one


def fuzz(fuzzers: Sequence[Fuzzer], seconds: float, seed: int, tally: Counter[str]) -> str:
    """Try inputs of all ``fuzzers``, and count their outcomes in ``tally``.

    Return the first input that breaks a promise, with its error; an empty text if there is none.
    """
    rng = Random(seed)  # noqa: S311  # reproducible, not secret
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        trial = rng.choice(fuzzers)(rng)
        try:
            tally[f"{trial.name}: {trial.run()}"] += 1
        except Exception as error:  # noqa: BLE001  # any exception is what the run looks for
            return f"{trial.name}: {type(error).__name__}: {str(error)[:500]}\n{trial.data.hex()}"
    return ""


def main() -> int:
    """Run for the time in the arguments; return the exit code, 1 if an input broke a promise."""
    parser = argparse.ArgumentParser(prog="python -m tools.fuzz", description=__doc__)
    parser.add_argument("--seconds", type=float, default=120)
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    tally: Counter[str] = Counter()
    announce(f"trying random inputs for {arguments.seconds:g} seconds")
    with running("--nomad.address", "http://127.0.0.1:1") as exporter:
        url = urlsplit(exporter.url)
        fuzzers = (fuzz_body, fuzz_response, fuzz_request((str(url.hostname), url.port or 0)))
        violation = fuzz(fuzzers, arguments.seconds, arguments.seed, tally)
        errors = [line for line in exporter.log if 'msg="internal error"' in line or "Traceback" in line]
    print(f"{tally.total()} inputs")
    for name, number in sorted(tally.items()):
        print(f"  {name}: {number}")
    print(f"PROMISE BROKEN by {violation or errors}" if violation or errors else "no input broke a promise")
    return 1 if violation or errors else 0


if __name__ == "__main__":
    sys.exit(main())
