"""salt_cases: Salt's common cache tests, and what they leave out. ../check_integration_salt.py runs this file with pytest.

SPDX-License-Identifier: MPL-2.0
"""
import os
import pathlib
import time
from typing import Any

import pytest
import salt.cache
import salt.config
from salt.exceptions import SaltCacheError
from tests.pytests.functional.cache.helpers import run_common_cache_tests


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


def test_data_keeps_its_types(cache: Any) -> None:
    data = {"text": "grüße", "ascii bytes": b"abc", "binary": b"\xff ", 7: [None, 1.5]}
    cache.store("grains", "web", data)
    assert cache.fetch("grains", "web") == data


def test_entries_expire(cache: Any) -> None:
    cache.store("tokens", "short", "a", expires=1)
    cache.store("tokens", "long", "b", expires=3600)
    end = time.monotonic() + 30
    while cache.fetch("tokens", "short") != {}:
        assert time.monotonic() < end
        time.sleep(0.1)
    cache.clean_expired("tokens")
    assert cache.list("tokens") == ["long"] and cache.fetch("tokens", "long") == "b"


def test_an_invalid_url_is_a_cache_error(tmp_path: pathlib.Path) -> None:
    with pytest.raises(SaltCacheError, match="cache.zgrid.url"):
        new_cache(tmp_path, os.environ["SALT_TEST_URL"] + "&colour=red", "salt").fetch("grains", "web")


def test_a_rejected_write_is_a_cache_error(cache: Any) -> None:
    with pytest.raises(SaltCacheError, match="TOOBIG"):
        cache.store("x" * 100000, "web", "the bank's name is too long for a key")
