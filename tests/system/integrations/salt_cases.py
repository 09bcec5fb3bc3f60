"""salt_cases: Salt's common cache tests, and what they leave out. ../check_integration_salt.py runs this file with pytest.

SPDX-License-Identifier: MPL-2.0
"""
import os
import pathlib
from typing import Any

import pytest
import salt.cache
import salt.config
from cluster import wait
from salt.exceptions import SaltCacheError
from tests.pytests.functional.cache.helpers import run_common_cache_tests

import zgrid


def new_cache(directory: pathlib.Path, url: str, name: str) -> Any:
    return salt.cache.factory({**salt.config.DEFAULT_MASTER_OPTS, "cachedir": str(directory), "extension_modules": "",
                               "cache": "zgrid", "cache.zgrid.url": url, "cache.zgrid.map": name})


@pytest.fixture
def cache(tmp_path: pathlib.Path, request: pytest.FixtureRequest) -> Any:
    return new_cache(tmp_path, os.environ["SALT_TEST_URL"], request.node.name)


def test_upstream(subtests: Any, cache: Any) -> None:
    run_common_cache_tests(subtests, cache)


def test_banks_form_a_tree(cache: Any) -> None:
    for bank in "jobs", "jobs/returns/1", "jobs/returns/2/", "jobs2", "j*":
        cache.store(bank, "web:base/beta", bank)
    assert cache.list("") == ["j*", "jobs", "jobs2"]
    assert cache.list("jobs") == ["returns", "web:base/beta"]
    assert cache.list("jobs/returns") == ["1", "2"]
    assert cache.list_all("jobs", include_data=True) == {"web:base/beta": "jobs"}
    assert cache.list_all("jobs") == {"web:base/beta": {}}
    assert cache.contains("jobs/returns") and not cache.contains("jobs", "returns") and not cache.contains("job")
    assert cache.flush("j*") and cache.list("") == ["jobs", "jobs2"]
    assert cache.flush("jobs") and cache.list("") == ["jobs2"]
    assert not cache.flush("jobs")


def test_frequent_calls_do_not_scan_the_whole_map(cache: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """Salt lists the grains for every job that targets them, and flushes one bank for every old job."""
    cache.store("grains", "web", {"role": "web"})
    cache.store("jobs/returns/1", "web", True)
    monkeypatch.delattr(zgrid.Map, "scan")
    assert cache.list("grains") == ["web"] and cache.list("tokens") == [] and not cache.contains("tokens")
    assert cache.flush("jobs/returns/1") and not cache.contains("jobs/returns/1")


def test_each_bank_is_one_key(cache: Any, request: pytest.FixtureRequest) -> None:
    """An index of the banks could outlast them, or hide them if it is lost."""
    for bank in "jobs/loads", "jobs/returns", "jobs/returns/1", "jobs/returns/1/a", "jobs/returns/12":
        cache.store(bank, "web", True)
    assert cache.list("") == ["jobs"] and cache.list("jobs") == ["loads", "returns"]
    assert cache.list("jobs/returns") == ["1", "12", "web"] and cache.list("jobs/returns/1") == ["a", "web"]
    assert cache.flush("jobs/returns/1")
    with zgrid.connect(os.environ["SALT_TEST_URL"]) as grid:
        assert set(grid.map(request.node.name)) == {"{jobs}/loads/", "{jobs}/returns/", "{jobs/returns/12}/"}
        assert cache.flush("jobs") and not list(grid.map(request.node.name))


def test_any_name_can_be_a_bank(cache: Any) -> None:
    names = ["{a}", "}", "{", "%7D", "*", "[a]", "\\", "grüße", "\udcff"]
    for name in names:
        cache.store(f"{name}/{name}", "web", 1)
    assert cache.list("") == sorted(names)
    for name in names:
        assert cache.list(name) == [name] and cache.flush(name) and not cache.contains(name)


def test_data_keeps_its_types(cache: Any) -> None:
    data = {"text": "grüße", "ascii bytes": b"abc", "binary": b"\xff ", 7: [None, 1.5]}
    cache.store("grains", "web", data)
    assert cache.fetch("grains", "web") == data


def test_a_bank_may_be_larger_than_a_reply(cache: Any) -> None:
    data = {name: name * 34_000_000 for name in "ab"}
    for name, value in data.items():
        cache.store("large", name, value)
    assert cache.list_all("large") == {"a": {}, "b": {}}
    is_complete = cache.list_all("large", include_data=True) == data  # pytest would take long to show a difference.
    assert is_complete and cache.flush("large")


def test_entries_expire(cache: Any) -> None:
    cache.store("tokens", "short", "a", expires=1)
    cache.store("tokens", "long", "b", expires=3600)
    wait("the entry expires", lambda: cache.fetch("tokens", "short") == {}, 30)
    cache.clean_expired("tokens")
    assert cache.list("tokens") == ["long"] and cache.fetch("tokens", "long") == "b"


def test_an_invalid_url_is_a_cache_error(tmp_path: pathlib.Path) -> None:
    with pytest.raises(SaltCacheError, match="cache.zgrid.url"):
        new_cache(tmp_path, os.environ["SALT_TEST_URL"] + "&colour=red", "salt").fetch("grains", "web")


def test_a_missing_url_is_a_cache_error(tmp_path: pathlib.Path) -> None:
    with pytest.raises(SaltCacheError, match="cache.zgrid.url is missing"):
        new_cache(tmp_path, "", "salt").fetch("grains", "web")


def test_a_rejected_write_is_a_cache_error(cache: Any) -> None:
    with pytest.raises(SaltCacheError, match="TOOBIG"):
        cache.store("x" * 100000, "web", "the bank's name is too long for a key")
