"""integration_site: what the tests of the tooz driver and of the Salt cache module share.

SPDX-License-Identifier: MPL-2.0
"""
import os
import pathlib
import platform
import shutil
import subprocess
import sys
from collections.abc import Callable

import net
from cluster import BUILD, SOURCE, check, main
from secured import SecuredSite

PACKAGES = pathlib.Path(os.environ.get("INTEGRATIONS") or os.path.join(BUILD, "integrations")).resolve()
WHEELS = pathlib.Path(os.environ.get("CLIENT_PACKAGES") or os.path.join(BUILD, "client-packages")).resolve() / "wheels"


class IntegrationSite(SecuredSite):
    """Three members with persistence and authentication, and an environment in which a system and zgrid are installed."""

    def __init__(self, system: str) -> None:
        super().__init__(profile="lan")
        self.packages = PACKAGES / system
        self.python_path = [self.path("site-packages")]
        self.environment = dict(os.environ, PYTHONPATH=":".join(self.python_path), HOME=self.path("home"),
                                XDG_CACHE_HOME=self.path("cache"))

    def install_client(self) -> None:
        """Only an installed package has entry points. pip gets a copy, because it builds in the source directory."""
        source = shutil.copytree(os.path.join(SOURCE, "clients", "python"), self.path("client"))
        subprocess.run([sys.executable, "-m", "pip", "--disable-pip-version-check", "--no-cache-dir", "--quiet", "install",
                        "--root-user-action=ignore", "--no-deps", "--no-index", "--find-links", WHEELS,
                        "--target", self.python_path[0], source], check=True)

    def pytest(self, *arguments: str, **variables: str) -> str:
        """Runs tests, which must pass, and returns the line with their counts."""
        result = subprocess.run([sys.executable, "-m", "pytest", "-v", "-ra", "-p", "no:cacheprovider", *arguments],
                                cwd=self.disks, env=dict(self.environment, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1", **variables),
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        print(result.stdout, flush=True)
        check(result.returncode == 0, "pytest has failed")
        return result.stdout.splitlines()[-1].strip("= ")


def run(system: str, scenario: Callable[[IntegrationSite], str]) -> None:
    """Runs a scenario on the system's own Python. It runs in a network namespace, so that other projects' code can reach nothing
    but the test's processes."""
    if not (PACKAGES / f"{system}.installed").exists() or not WHEELS.exists():
        print(f"{system} is missing; run `./runtests applications`, which needs micromamba to install its version of Python")
        sys.exit(77)
    python = PACKAGES / system / "env" / "bin" / "python3"
    if not python.samefile(sys.executable):
        os.execv(python, [python, "-B", *sys.argv])
    net.enter()
    print(f"{system} runs on Python {platform.python_version()}", flush=True)
    if os.environ.get("CUTS") != "namespaces":
        print("this test needs network namespaces")
        sys.exit(77)

    def play() -> str:
        with IntegrationSite(system) as site:
            site.install_client()
            site.serve()
            return scenario(site)
    main(system, play, 900)
