#!/usr/bin/python3 -B
"""check_client_installed: the clients of clients/ as packages: each is built as its language does, installed in another
folder, and stores a value from there. Nothing is fetched: clients/packages.sh has what the package of Python needs. A
plain jar takes the place of Maven's, whose plugins come from the network.

SPDX-License-Identifier: MPL-2.0
"""
import glob
import os
import shutil
import subprocess
import sys
import tempfile

import toolchains
from cluster import BUILD, PATIENCE, SANITIZED, SOURCE, check, main, say

if SANITIZED:
    print("it runs without sanitizers")
    sys.exit(77)

CLIENTS = os.path.join(os.path.abspath(SOURCE), "clients")
PACKAGES = os.path.abspath(os.environ.get("CLIENT_PACKAGES") or os.path.join(BUILD, "client-packages"))
WHEELS = os.path.join(PACKAGES, "wheels")

PYTHON = """
import zgrid
with zgrid.connect() as grid:
    grid.map("installed")["python"] = "stored"
print(zgrid.__file__)
"""
NODE = """
import { connect } from 'zgrid';
const grid = await connect();
await grid.map('installed').set('node', 'stored');
await grid.close();
console.log(import.meta.resolve('zgrid'));
"""
GO = """
package main

import (
    "context"
    "fmt"
    "zgrid"
)

func main() {
    grid, err := zgrid.Connect(context.Background(), "")
    if err == nil {
        err = zgrid.MapOf[string](grid, "installed").Set(context.Background(), "go", "stored")
    }
    if err != nil {
        panic(err)
    }
    grid.Close()
    fmt.Println("stored")
}
"""
JAVA = """
import zgrid.*;

class Program {
    public static void main(String[] arguments) {
        Grid grid = Grid.connect();
        grid.map("installed", Codec.TEXT).set("java", "stored");
        grid.close();
        System.out.println(Grid.class.getProtectionDomain().getCodeSource().getLocation());
    }
}
"""


def run(*command, **options):
    """What it prints."""
    done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=240 * PATIENCE, check=False, **options)
    check(done.returncode == 0, "%s: exit code %d\n%s" % (" ".join(command), done.returncode, done.stdout[-3000:]))
    return done.stdout


def build_package(client, directory, env):
    run("sh", os.path.join(SOURCE, "tools", "package-client.sh"), client, directory, env=dict(env, CLIENT_PACKAGES=PACKAGES))


def write(folder, name, text):
    with open(os.path.join(folder, name), "w", encoding="utf-8") as file:
        file.write(text.lstrip("\n"))


def repository(folder, env, language):
    """A git repository with one client, at its place in zgrid's: a tarball has none. Returns git for it, and its URL."""
    root = os.path.join(folder, "repository")
    shutil.copytree(os.path.join(CLIENTS, language), os.path.join(root, "clients", language), copy_function=shutil.copyfile,
                    ignore=shutil.ignore_patterns("__pycache__", "*.egg-info"))
    git = ["git", "-C", root, "-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false"]
    for words in ["init", "-q"], ["add", "."], ["commit", "-q", "-m", "clients"]:
        run(*git, *words, env=env)
    return git, "git+file://" + root


def python(folder, env):
    """A source distribution, and a wheel of it; and from git."""
    if not os.path.isdir(WHEELS):
        return "clients/packages.sh has not fetched setuptools and msgpack"
    pip = [sys.executable, "-m", "pip", "--disable-pip-version-check", "--no-cache-dir"]
    here = ["--no-index", "--find-links", WHEELS]
    build_package("python", folder, env)
    site = os.path.join(folder, "site")
    run(*pip, "install", *here, "--target", site, *glob.glob(os.path.join(folder, "zgrid-*.whl")))
    found = run(sys.executable, "-c", PYTHON, cwd=folder, env=dict(env, PYTHONPATH=site))
    check(found.startswith(site), "Python has another zgrid: " + found)
    if shutil.which("git"):
        site = os.path.join(folder, "from-git")
        run(*pip, "install", *here, "--target", site, repository(folder, env, "python")[1] + "#subdirectory=clients/python",
            env=env)
        found = run(sys.executable, "-c", PYTHON, cwd=folder, env=dict(env, PYTHONPATH=site))
        check(found.startswith(site), "Python has another zgrid than that from git: " + found)
    return None


def node(folder, env):
    if not toolchains.NODE.installed:
        return "it needs " + toolchains.NODE.name
    if not shutil.which("npm"):
        return "npm is not installed"
    env = dict(env, npm_config_cache=os.path.join(folder, "cache"), npm_config_offline="true", npm_config_audit="false",
               npm_config_fund="false", npm_config_update_notifier="false")
    build_package("node", folder, env)
    write(folder, "package.json", '{ "private": true, "type": "module" }\n')
    write(folder, "program.js", NODE)
    run("npm", "install", *glob.glob(os.path.join(folder, "zgrid-*.tgz")), cwd=folder, env=env)
    check(os.path.isfile(os.path.join(folder, "node_modules", "zgrid", "index.d.ts")), "the package has no types")
    run("node", "program.js", cwd=folder, env=env)
    if shutil.which("git"):
        git, url = repository(folder, env, "node")
        run(*git, "branch", "node", run(*git, "commit-tree", "-m", "node", "HEAD:clients/node", env=env).strip(), env=env)
        run("npm", "uninstall", "zgrid", cwd=folder, env=env)
        run("npm", "install", url + "#node", cwd=folder, env=env)
        run("node", "program.js", cwd=folder, env=env)
    return None


def go(folder, env):
    if not toolchains.GO.installed:
        return "it needs " + toolchains.GO.name
    env = dict({"GOCACHE": os.path.join(os.path.abspath(BUILD), "go-cache")} if "HOME" not in os.environ else {}, **env,
               GOFLAGS="-mod=mod", GOPROXY="off", GOTOOLCHAIN="local", GO111MODULE="on", GOWORK="off")
    write(folder, "main.go", GO)
    run("go", "mod", "init", "program", cwd=folder, env=env)
    run("go", "mod", "edit", "-replace", "zgrid=" + os.path.join(CLIENTS, "go"), cwd=folder, env=env)
    run("go", "get", "zgrid", cwd=folder, env=env)
    run("go", "run", ".", cwd=folder, env=env)
    if shutil.which("git"):  # Go wants a host's name: git puts the folder in its place, and may use nothing but files
        url = repository(folder, env, "go")[1][len("git+"):]
        settings = {"url.%s.insteadOf" % url: "https://git.invalid/zgrid", "protocol.allow": "never",
                    "protocol.file.allow": "always"}
        env = dict(env, GOPROXY="direct", GOPRIVATE="git.invalid", GOMODCACHE=os.path.join(folder, "modules"),
                   GOFLAGS="-mod=mod -modcacherw", GIT_CONFIG_COUNT=str(len(settings)))
        for number, (key, value) in enumerate(settings.items()):
            env.update({"GIT_CONFIG_KEY_%d" % number: key, "GIT_CONFIG_VALUE_%d" % number: value})
        run("go", "mod", "edit", "-replace", "zgrid=git.invalid/zgrid.git/clients/go@HEAD", cwd=folder, env=env)
        run("go", "run", ".", cwd=folder, env=env)
        found = run("go", "list", "-m", "-f", "{{.Dir}}", "zgrid", cwd=folder, env=env)
        check(found.startswith(env["GOMODCACHE"]), "Go has another zgrid than that from git: " + found)
    return None


def java(folder, env):
    if not toolchains.JAVA.installed:
        return "it needs " + toolchains.JAVA.name
    brief = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
    javac = ["javac", *("-J" + option for option in brief), "--release", "25", "-proc:none"]
    package = os.path.join(folder, "zgrid-client.jar")
    run(*javac, "-d", os.path.join(folder, "classes"),
        *glob.glob(os.path.join(CLIENTS, "java", "src", "main", "java", "zgrid", "*.java")))
    run("jar", "--create", "--file", package, "-C", os.path.join(folder, "classes"), "zgrid")
    write(folder, "Program.java", JAVA)
    run(*javac, "-cp", package, "-d", folder, os.path.join(folder, "Program.java"))
    found = run("java", *brief, "-cp", package + os.pathsep + folder, "Program", cwd=folder, env=env)
    check("zgrid-client.jar" in found, "Java has another zgrid: " + found)
    return None


def scenario():
    server = subprocess.Popen([os.path.join(BUILD, "zgridd"), "--client", "tcp://127.0.0.1:*"], stdout=subprocess.PIPE,
                              text=True)
    stored = []
    try:
        endpoint = dict(word.split("=") for word in server.stdout.readline().split()[1:])["client"]
        env = {name: value for name, value in os.environ.items()
               if name not in ("PYTHONPATH", "NODE_PATH", "CLASSPATH") and not name.startswith("GIT_")}
        env["ZGRID_SERVER"] = endpoint
        for package in python, node, go, java:
            with tempfile.TemporaryDirectory() as folder:
                missing = package(folder, env)
            if missing:
                say("%s is left out: %s" % (package.__name__, missing))
                continue
            value = run(os.path.join(BUILD, "zgrid"), "-s", endpoint, "--map", "installed", "get", package.__name__)
            check(value.strip() == "stored", "%s has stored %r" % (package.__name__, value))
            say("%s has stored a value" % package.__name__)
            stored.append(package.__name__)
    finally:
        server.kill()
        server.communicate()
    if not stored:
        sys.exit(77)
    return "installed and used: " + ", ".join(stored)


#  The package tools need half a minute of CPU time, and share the processors with other tests
main("the clients as packages", scenario, 480)
