#!/usr/bin/python3 -B
"""check_shell: zgrid at a terminal: its interactive mode, the completion of bash and of others, the help on a command;
and `check` as a plugin of monitoring systems.

SPDX-License-Identifier: MPL-2.0
"""
import fcntl
import os
import pty
import re
import select
import shlex
import shutil
import struct
import subprocess
import sys
import tempfile
import termios
import time

BUILD = os.path.abspath(os.environ.get("ZGRID_BUILD", "."))
SOURCE = os.path.abspath(os.environ.get("ZGRID_SOURCE", "."))
PATIENCE = 30 if os.environ.get("ZG_SANITIZER", "no") in ("", "no") else 120
ZGRID = os.path.join(BUILD, "zgrid")


def tool(*words, code=0):
    done = subprocess.run([ZGRID, *words], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=PATIENCE,
                          check=False)
    assert done.returncode == code, (words, done)
    return done.stdout


class Terminal:
    """A program at a keyboard, 100 columns wide."""

    def __init__(self, words, **environment):
        pid, self.file = pty.fork()
        if pid == 0:
            #  libedit does not free the names of functions that a program adds to it
            os.execvpe(words[0], words, dict(os.environ, TERM="xterm", LSAN_OPTIONS="detect_leaks=0", **environment))
        self.pid, self.seen = pid, ""
        fcntl.ioctl(self.file, termios.TIOCSWINSZ, struct.pack("HHHH", 30, 100, 0, 0))

    def type(self, text):
        os.write(self.file, text.encode())

    def expect(self, text):
        """Waits for a text, and forgets what came up to its end. Returns that."""
        end = time.monotonic() + PATIENCE
        while text not in self.seen:
            left = end - time.monotonic()
            assert left > 0 and select.select([self.file], [], [], left)[0], "no %r in %r" % (text, self.seen)
            try:
                some = os.read(self.file, 65536)
            except OSError:
                some = b""
            assert some, "it ended without %r: %r" % (text, self.seen)
            self.seen += re.sub(r"\033\[[0-9;?]*[a-zA-Z]", "", some.decode(errors="replace"))
        before, _, self.seen = self.seen.partition(text)
        return before + text

    def end(self):
        """The window is closed."""
        os.close(self.file)
        os.waitpid(self.pid, 0)


def check_short_help():
    """The first screen fits 80 columns without wrapping, is a part of the full list, and leads to it."""
    short, full = tool("--help"), tool("help", "all")
    assert short == tool("help") == tool("-h") and "`zgrid help all`" in short, short
    assert len(short.splitlines()) <= 42 and max(map(len, short.splitlines())) <= 80, short
    common, every = (dict(re.findall(r"^  ([a-z]+) +([A-Z].*)", text, re.M)) for text in (short, full))
    assert {"get", "put", "status", "check", "backup"} <= common.keys() and common.items() < every.items(), short
    assert "--server" in short and "--timeout" not in short and "--timeout" in full and "Exit status:" in full
    assert offers("zgrid help a") == ["all"]


def check_help():
    said = tool("help", "put")
    assert said.startswith("usage: zgrid put KEY VALUE") and "--ttl TIME" in said and "Store a value." in said, said
    assert tool("put", "--help") == said
    said = tool("help", "map")
    assert "usage: zgrid map create MAP" in said and "\n       zgrid map list [--all]\n" in said, said
    tool("help", "nonsense", code=2)
    overview = tool("help", "all")
    described = re.findall(r"^  ([a-z]+) +[A-Z]", overview.partition("Commands:")[2], re.M)
    assert described == offers("zgrid ") and "\n Locks\n" in overview, overview
    for text in [overview] + [tool("help", command) for command in described]:
        assert max(map(len, text.splitlines())) <= 100, text
    assert "--ttl" not in overview.partition("Commands:")[2] and "?cluster=" in tool("help", "context")
    takes_value = {}
    for command in described:
        text = tool("help", command)
        for option, value in re.findall(r"^  (--\S+)( \S+)?  +[A-Z]", text, re.M):
            assert takes_value.setdefault(option, bool(value)) == bool(value), option + " is a flag in only some commands"
        for example in re.findall(r"^  \$ zgrid (.*)", text, re.M):
            assert tool("--help", *shlex.split(example)) == text, example
    assert tool("--regex", "get", "scan", "--help") == tool("help", "scan"), "a value was taken for the command"


def offers(line, *words):
    return [one.split("\t")[0] for one in tool(*words, "complete", line).splitlines()]


def check_complete(endpoint):
    """Every command and option that there is, and what a server knows."""
    every = re.findall(r"^  ([a-z]+)", tool("help", "all").partition("Commands:")[2], re.M)
    assert offers("zgrid ") == every, every
    assert offers("zgrid me") == ["members"]
    assert offers("zgrid put a b --n") == ["--nx"] and "--fence" in offers("/usr/bin/zgrid put a b --")
    assert offers("zgrid get a --read ") == ["lease", "confirm", "stale"]
    assert offers("zgrid get a --read=s") == ["--read=stale"]
    assert offers("zgrid set ") == ["copies", "min_sync", "name", "on_lost", "voters"]
    assert offers("zgrid set on_lost ") == ["refuse", "wipe"] and offers("zgrid set copies ") == []
    assert offers("zgrid load ") == [":files"] and offers("zgrid keys show ") == [":files"]
    assert "max_bytes" in offers("zgrid map set m ") == offers("zgrid map set m ttl 5 "), "pairs"
    assert offers("zgrid -s %s drain " % endpoint) == ["shown"]
    assert offers("zgrid --map ", "-s", endpoint) == ["session:eu", "session:us", "words"]
    assert offers("zgrid map show s", "-s", endpoint) == ["session:eu", "session:us"]
    assert offers("zgrid help st") == ["stats", "storage", "status"]
    assert offers("zgrid -s tcp://127.0.0.1:1 --map ") == [], "nobody there: nothing, and soon"


def check_bash(endpoint):
    with tempfile.TemporaryDirectory() as folder:
        os.symlink(ZGRID, os.path.join(folder, "zgrid"))
        bash = Terminal(["bash", "--norc", "--noprofile", "-i"], PS1="$ ", ZGRID_SERVER=endpoint, HOME=folder,
                        PATH="%s:%s" % (folder, os.environ["PATH"]))
        bash.type(". %s/packaging/completion/bash/zgrid; bind 'set enable-bracketed-paste off'; echo re''ady\n" % SOURCE)
        bash.expect("ready")
        bash.type("zgrid memb\t")
        bash.expect("members ")
        bash.type("\x15zgrid --map session:e\t")
        bash.expect("session:eu ")
        bash.type("get a\n")
        bash.expect("apple")
        bash.type("zgrid --map=w\t")
        bash.expect("--map=words ")
        bash.type("\x15exit\n")
        bash.end()


def check_others():
    """zsh and fish complete a command as well, where they are installed."""
    completion = os.path.join(SOURCE, "packaging", "completion")
    path = "%s:%s" % (BUILD, os.environ["PATH"])
    with tempfile.TemporaryDirectory() as folder:
        if shutil.which("fish"):
            script = "source %s/fish/zgrid.fish; complete -C 'zgrid memb'" % completion
            done = subprocess.run(["fish", "--no-config", "-c", script], env=dict(os.environ, PATH=path, HOME=folder),
                                  stdout=subprocess.PIPE, text=True, timeout=PATIENCE, check=True)
            assert done.stdout.startswith("members\t"), done
        else:
            print("fish is not installed")
        if shutil.which("zsh"):
            zsh = Terminal(["zsh", "-f", "-i"], PATH=path, HOME=folder)
            zsh.type("fpath=(%s/zsh $fpath); autoload -U compinit; compinit -u -D; echo re''ady\n" % completion)
            zsh.expect("ready")
            zsh.type("zgrid memb\t")
            zsh.expect("members ")
            zsh.type("\x15exit\n")
            zsh.end()
        else:
            print("zsh is not installed")


def check_shell(endpoint):
    with tempfile.TemporaryDirectory() as folder:
        def begin():
            shell = Terminal([ZGRID, "-s", endpoint], HOME=folder, XDG_CONFIG_HOME=folder)
            if "no command" in shell.expect("o"):
                return None
            shell.expect("zgrid> ")
            return shell
        program = next(filter(os.path.exists, (os.path.join(BUILD, ".libs", "zgrid"), ZGRID)))
        if "libedit" not in subprocess.run(["ldd", program], stdout=subprocess.PIPE, text=True, check=False).stdout:
            print("built without libedit: no interactive mode")
            return
        shell = begin()
        shell.type("put ")
        shell.expect("KEY VALUE [--ttl TIME]")
        shell.type("fruit 'a pear'\r")
        shell.expect("zgrid> ")
        shell.type("get fruit\r")
        shell.expect("a pear\r\n")
        shell.type("put link db://user:word@host\r")  # It reaches the command through the environment
        shell.expect("\r\nzgrid> ")
        shell.type("get link\r")
        shell.expect("db://user:word@host\r\n")
        shell.type("use se\t")
        shell.expect("ssion:")
        shell.type("eu\r")
        shell.expect("zgrid:session:eu> ")
        shell.type("use 'session:eu\t\r")
        shell.expect("zgrid:session:eu> ")
        shell.type("zgrid get a\r")
        shell.expect("apple\r\n")
        shell.type("watch a\r")
        shell.expect("apple")
        shell.type("\x03")
        shell.expect("zgrid:session:eu> ")
        shell.type("nonsense\x03")
        shell.expect("^C\r\n")
        shell.type("st\t\t")
        shell.expect("storage  status")
        shell.end()
        history = os.path.join(folder, "zgrid", "history")
        assert os.stat(history).st_mode & 0o777 == 0o600, "the history may have values"
        shell = begin()
        shell.type(7 * "\033[A" + "\r")
        shell.expect("a pear\r\n")
        shell.expect("zgrid> ")
        shell.type("exit\r")
        assert os.waitpid(shell.pid, 0)[1] == 0
        os.close(shell.file)


def check_plugin(endpoint):
    def plugin(*words, code, server=endpoint):
        said = tool("-s", server, "check", "--nagios", *words, code=code)
        assert said.count("\n") == 1 and said.startswith("ZGRID " + ("OK", "WARNING", "CRITICAL", "UNKNOWN")[code]), said
        return said
    said = plugin(code=0)
    assert re.search(r"\| members=1;; short=0;; lost=0;; memory=\d+B;; answer=[0-9.]+ms;;$", said), said
    assert "members is outside" in plugin("--warning", "members=3:", code=1)
    plugin("--warning", "members=3:,memory=1T", "--critical", "members=2:", code=2)
    plugin("--warning", "members=1:,memory=~:8G,lost=0", "--critical", "members=@0", code=0)
    plugin("--warning", "members=x", code=3)
    plugin("--warning", "colour=3", code=3)
    plugin("--timeout", "300ms", code=2, server="tcp://127.0.0.1:1")
    tool("check", "--warning", "members=3:", code=2)


def main():
    server = subprocess.Popen([BUILD + "/zgridd", "--name", "shown", "--client", "tcp://127.0.0.1:0"], stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL, text=True)
    try:
        endpoint = server.stdout.readline().split()[1].partition("=")[2]
        for name in "session:eu", "session:us", "words":
            tool("-s", endpoint, "--map", name, "put", "a", "apple")
        check_short_help()
        check_help()
        check_complete(endpoint)
        check_bash(endpoint)
        check_others()
        check_shell(endpoint)
        check_plugin(endpoint)
    finally:
        server.kill()
        server.wait()


if __name__ == "__main__":
    sys.exit(main())
