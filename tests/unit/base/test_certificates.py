"""The chain of a certificate: its times, its CAs, and content that is no certificate."""

import ssl

import pytest

from nomad_exporter.base.certificates import MAX_CHAIN_LENGTH, Certificate, read_chain, warn_of_unread_chain
from tests.support.certificates import ca_until, new_year, years_of

ROOT = ca_until(2040)
INTERMEDIATE = ca_until(2035, name="Intermediate", parent=ROOT)


def issued_by(ca, year=2031):
    return ca.issue_cert("a.nomad", common_name="agent", not_before=new_year(2019), not_after=new_year(year))


def pem_of(ca, year=2031):
    return issued_by(ca, year).cert_chain_pems[0].bytes()


def der(pem):
    return ssl.PEM_cert_to_DER_cert(pem.decode())


PEM = pem_of(ROOT)


@pytest.mark.parametrize("year", [2020, 2049, 2050, 9999])
def test_name_and_times_are_read(year):
    expected = Certificate("agent", new_year(2019).timestamp(), new_year(year).timestamp(), has_nomad_name=True)

    assert read_chain(pem_of(ROOT, year)) == (expected,)


@pytest.mark.parametrize(
    "before", [ROOT.private_key_pem.bytes(), b"Certificate:\n    Data:\n"], ids=["key", "text of OpenSSL"]
)
def test_other_content_of_the_file_is_ignored(before):
    assert years_of(read_chain(before + PEM)) == [2031]


@pytest.mark.parametrize(
    ("issuer", "in_file", "trusted", "years"),
    [
        pytest.param(INTERMEDIATE, [INTERMEDIATE], [ROOT], [2031, 2035, 2040], id="intermediate"),
        pytest.param(INTERMEDIATE, [ROOT, INTERMEDIATE], [], [2031, 2035, 2040], id="file in another order"),
        pytest.param(INTERMEDIATE, [], [ROOT, INTERMEDIATE], [2031, 2035, 2040], id="trusted intermediate"),
        pytest.param(ROOT, [], [ca_until(2030), ROOT, ca_until(2050)], [2031, 2040], id="unused CAs of the same name"),
        pytest.param(ROOT, [ROOT], [ROOT, ca_until(2050, key_of=ROOT)], [2031, 2050], id="renewed with its key"),
    ],
)
def test_chain_has_only_the_cas_on_which_the_certificate_depends(issuer, in_file, trusted, years):
    pem = pem_of(issuer) + b"".join(ca.cert_pem.bytes() for ca in in_file)

    assert years_of(read_chain(pem, [der(ca.cert_pem.bytes()) for ca in trusted])) == years


def test_endless_chain_is_cut():
    cas = [ROOT]
    for level in range(MAX_CHAIN_LENGTH):
        cas.insert(0, ca_until(2040, name=f"Level {level}", parent=cas[0]))

    assert len(read_chain(b"".join(ca.cert_pem.bytes() for ca in cas))) == MAX_CHAIN_LENGTH


def test_unreadable_ca_does_not_hide_the_certificate():
    assert years_of(read_chain(PEM, [der(ROOT.cert_pem.bytes())[:-1]])) == [2031]


def test_unreadable_certificate_is_logged_once(caplog):
    warn_of_unread_chain.cache_clear()

    read_chain(PEM, [der(ROOT.cert_pem.bytes())[:-1]])
    read_chain(b"no certificate")

    [record] = caplog.records
    assert "malformed" in record.fields["detail"]


def test_name_is_one_line():
    assert read_chain(ca_until(2040, name="two\nlines").cert_pem.bytes())[0].name == "two lines"


@pytest.mark.parametrize(
    "content",
    [
        pytest.param(b"", id="nothing"),
        pytest.param(b"no certificate", id="plain text"),
        pytest.param(PEM[: len(PEM) // 2], id="truncated"),
        pytest.param(b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", id="PEM without content"),
        pytest.param(b"-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n", id="private key"),
    ],
)
def test_other_content_has_no_chain(content):
    assert read_chain(content) == ()


def test_unknown_version_of_x509_has_no_chain():
    version_3, version_6 = b"\xa0\x03\x02\x01\x02", b"\xa0\x03\x02\x01\x05"

    assert read_chain(ssl.DER_cert_to_PEM_cert(der(PEM).replace(version_3, version_6, 1)).encode()) == ()
