#!/usr/bin/python3 -B
"""check_overview: the page at / of http.endpoint, in headless Chromium: three members, of which one is killed while
another one joins; keys and names that look like HTML; keyboard, screen reader, telephone and dark colours; and a
cluster of 64 members and 16,384 partitions that the test makes up. PICTURES=FOLDER keeps what it looked like.

SPDX-License-Identifier: MPL-2.0
"""
import http.server
import json
import os
import re
import threading
import urllib.request

from browser import Browser, Page
from cluster import Cluster, PATIENCE, check, free_ports, main, say, wait, zgp

PICTURES = os.environ.get("PICTURES")
#  A key that would run a script, one that turns the direction of text, and one that is no text
MARKUP = "<img src=x onerror=\"document.title='run'\"></td></script><script>document.title='run'</script>"
KINDS = [MARKUP.encode()[:62], "a\u202eb\n".encode(), b"\xff\x00"]
SHOWN = [MARKUP[:62], "a\\u{202e}b\\u{a}", "\\xff\\x00"]
#  So many that each member holds some of them
KEYS = [b"%d" % number + kind for number in range(10, 24) for kind in KINDS]


def picture(page, name, whole=True):
    if PICTURES:
        page.picture(os.path.join(PICTURES, name + ".png"), whole)


def store(cluster, node):
    """Keys that people might store, used often enough to be hot."""
    with zgp.Peer(cluster.context, node.endpoint, 8) as peer:
        for key in KEYS:
            check(peer.ask("PUT", "<b>map</b>", key, b"x" * 5000).status == zgp.OK, "PUT")
        for _ in range(150):
            for key in KEYS:
                peer.ask("GET", "<b>map</b>", key)


def texts(page, selector):
    return page.run("Array.from(document.querySelectorAll(%s), (one) => one.textContent)" % json.dumps(selector))


def stored_text_is_text(page):
    found = wait("entries are shown", lambda: [text for text in texts(page, "#big-rows .key") if text[2:] in SHOWN], 30)
    say("shown as text: %s" % found)
    check(page.run("document.querySelectorAll('img, b b, td *').length") == 0, "text that was stored became elements")
    check("run" != page.run("document.title"), "text that was stored was run")


def holders_are_shown(cluster: Cluster, page: Page, address: str) -> None:
    with zgp.Peer(cluster.context, cluster.nodes["n1"].endpoint, 8) as peer:
        peer.batch([("TRYLOCK", "jobs", b"nightly", None, {"ex": 3600}), ("KEEP", "workers", b"dead", b"", {"px": 100}),
                    ("KEEP", "workers", b"alive", b"x" * 9000, {"ex": 3600})])
    for table, text in (("locks", "nightlyjobs127."), ("kept", "aliveworkers127."), ("lapses", "not renewed"),
                        ("big", "with its owner")):
        wait("the table %s shows %s" % (table, text),
             lambda table=table, text=text: text in texts(page, "#%s-rows" % table)[0], 30)
    with urllib.request.urlopen("http://%s/metrics" % address, timeout=30) as reply:
        metrics = reply.read().decode()
    for name in ("locks_held", "locks_waiting", "kept_entries", "kept_lapsed_total", "lock_revoked_total"):
        check("\nzgrid_%s " % name in metrics, "the metric %s is missing" % name)


def a_member_fails_and_one_joins(cluster, page):
    """The coordinator fails: the page of another member tells who came and went all the same."""
    cluster.coordinator().kill()
    wait("the page says that it is not safe", lambda: page.run("verdict.dataset.state") in ("warn", "bad"), 20)
    say("after the kill: %s; %s" % (page.run("verdict.textContent"), texts(page, "#findings li")))
    picture(page, "killed")
    cluster.add("n4")
    cluster.start("n4")
    cluster.nodes["n4"].ready()
    #  It may get its share only when the lost member is forgotten, after a minute
    wait("the page shows the new member", lambda: page.run(
        "[...document.querySelectorAll('#members-rows tr')].some((row) => row.children[0].textContent === 'n4'"
        " && row.className === 'UP')"), 60)
    wait("all copies are there", lambda: "all in sync" in page.run("document.getElementById('partitions-sum').textContent"), 60)
    wait("the events are there", lambda: "n4 joined the cluster." in texts(page, "#events li span"), 20)
    say("events: %s" % texts(page, "#events li span")[:6])
    picture(page, "healed")


def keyboard_and_screen_reader(page):
    """Everything that can be used has a name, and can be reached and used without a mouse."""
    page.run("document.activeElement.blur()")
    reached = []
    for _ in range(45):
        page.press("Tab", 9)
        reached.append(page.run("document.activeElement.id || document.activeElement.tagName"))
    check({"partition", "moment", "BUTTON", "events"} <= set(reached), "Tab reaches %s" % reached)
    page.run("document.querySelector('#members-rows button').focus()")
    page.press("Enter", 13, "\r")
    check(page.run("document.activeElement.getAttribute('aria-pressed')") == "true", "Enter marks a member")
    page.press("Enter", 13, "\r")
    page.run("partition.focus(), 0")
    page.press("ArrowUp", 38)
    check(page.run("partition.value") == "1" and "Primary: " in page.run("document.getElementById('partition-text').value"),
          "an arrow goes to the next partition")
    nodes = page.call("Accessibility.getFullAXTree")["nodes"]
    wanted = {"button", "slider", "spinbutton", "image", "region", "heading"}
    roles = {}
    for node in nodes:
        role = node.get("role", {}).get("value")
        if role in wanted | {"progressbar", "link"} and not node["ignored"]:
            roles.setdefault(role, []).append(node.get("name", {}).get("value"))
    check(all(name for names in roles.values() for name in names), "without a name: %s" % roles)
    check(wanted <= set(roles), "roles: %s" % sorted(roles))


def tables_fit(page, width):
    wide = page.run("[...document.querySelectorAll('.scroll')].filter((one) => one.scrollWidth > one.clientWidth)"
                    ".map((one) => one.textContent.trim().slice(0, 40))")
    check(not wide, "at %d px these scroll sideways: %s" % (width, wide))


def every_event_is_a_sentence(page):
    path = os.path.join(os.environ.get("ZGRID_SOURCE", "."), "src/core/cluster/membership/event.def")
    with open(path, encoding="utf-8") as file:
        names = set(re.findall(r'^EVENT \(\w+, "(.*?)"', file.read(), re.M)) - {"view"}
    check(len(names) > 20, "cannot read event.def")
    for name in names:
        said = page.run("sentence({event: %s, member: 'n1', text: '7'}, 'partition 3')" % json.dumps(name))
        check(not said.startswith("Event "), "overview.js has no sentence for the event %s" % name)


def every_screen(page):
    for width, height in ((360, 740), (390, 844), (768, 1024), (1280, 900)):
        for dark in (False, True):
            page.shape(width=width, height=height, dark=dark, telephone=width < 500)
            page.run("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
            check(page.run("document.documentElement.scrollWidth") <= width, "at %d px it is wider than the screen" % width)
            tables_fit(page, width)
            picture(page, "%d-%s" % (width, "dark" if dark else "light"))


def made_up(members, partitions):
    """What a large cluster would say, in the midst of a rebalancing."""
    names = ["node-%02d" % number for number in range(1, members + 1)]
    table = []
    for at in range(partitions):
        holders = [names[(at * 7 + step * 13) % members] for step in range(2)]
        holders = holders[:1] if at % 97 == 0 else holders
        learner = names[(at * 7 + 5) % members] if at % 211 == 0 else None
        table.append([at, 3, None, [], None] if at == 4711 else [at, 3, holders[0], holders, learner])
    rows = [{"id": "%016x" % at, "name": name, "status": "SUSPECT" if at == 9 else "UP", "zone": "abc"[at % 3],
             "release": "0.2.0", "primaries": partitions // members, "copies": 2 * partitions // members,
             "voter": at < 5, "witness": False}
            for at, name in enumerate(names)]
    state = {"name": names[0], "state": "member", "cluster": "c", "version": 5, "partitions": partitions,
             "safe": False, "ready": True, "health": {"under_replicated": 169, "lost": 1}, "members": rows, "unreached": [],
             "findings": [{"name": "short", "level": "fault", "unsafe": True, "text": "169 partitions have fewer copies than 2"}],
             "moves": {"total": 900, "left": 78, "paused": False, "rate": 0, "streamed": 0, "active": []}}
    cluster = dict(state, table=table, copies=2, copies_now=2, coordinator=names[1], cluster_name="large")
    past = [1000 + 37 * (at * at % 23) for at in range(120)]
    return {"/api/state": state, "/api/cluster": cluster, "/api/events": {"events": [], "last": 0, "newest": 0},
            "/api/stats": {"name": names[0], "version": "0.2.0", "uptime_ms": 9e7, "entries": 1e8, "used_bytes": 4e10,
                           "index_bytes": 1e9},
            "/api/history": {"step_ms": 5000, "reads": past, "writes": past[::-1], "p50_ns": past, "p99_ns": past},
            "/api/overview": made_up_overview(names)}


def made_up_overview(names):
    """Large numbers and long names, a nearly full member, and rows that the viewer may not read."""
    def table(*rows):
        return {"rows": rows, "hidden": sum(row.get("hidden", False) for row in rows), "more": False}
    usage = [{"member": name, "memory_bytes": 61e9 if at == 1 else 41e9, "memory_limit": 64e9, "process_bytes": 0,
              "process_limit": 0, "entries": 1, "entries_limit": 0, "evicts": 0, "disk_bytes": 9e11, "disk_free_bytes": 5e11}
             for at, name in enumerate(names)]
    counts = {"type": "queue", "state": "no workers", "ready": 1200000, "leased": 0, "delayed": 0, "dead": 0, "blocked": 0,
              "added_per_min": 600, "removed_per_min": 0}
    named = {"hidden": False, "map": "notifications", "key": MARKUP, "address": "10.100.200.250:54321", "user": "application"}
    held = {**named, "acquired_at": 1, "renewed_at": 1, "age_s": 9e6, "idle_s": 3, "expires_s": 27}
    return {"incomplete": [], "warnings": [{"certain": True, "text": MARKUP}], "usage": table(*usage),
            "queues": table({**named, **counts}, {"hidden": True, **counts}),
            "watchers": table({**named, "scope": "prefix", "state": "behind", "lag_ms": 9e4, "expiry_percent": 80}),
            "slow": table({**named, "at": 0, "took_ns": 2e9, "op": "EVAL", "command": "EVAL " + "0123456789" * 4},
                          {"hidden": True, "at": 0, "took_ns": 2e7, "op": "SORT"}),
            "maps": table({**named, "entries": 1e8, "used_bytes": 4e10, "get_hits": 9, "get_misses": 1, "evicted": 0}),
            "locks": table({**held, "state": "revoked", "waiters": 4096}), "kept": table({**held, "ttl_ms": 10000}),
            "lapses": table({**held, "at": 0, "type": "kept", "cause": "not renewed", "omitted": 100000}),
            "hot": table(), "big": table()}


def large(browser, address):
    """The same page, served by the test with made up answers."""
    with urllib.request.urlopen("http://%s/" % address, timeout=15) as reply:
        page, policy = reply.read(), reply.getheader("Content-Security-Policy")
    answers = {path: json.dumps(answer).encode() for path, answer in made_up(64, 16384).items()}

    class Answer(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            path = self.path.partition("?")[0]
            body = page if path == "/" else answers.get(path, b"")
            self.send_response(200 if body else 404)
            self.send_header("Content-Type", "text/html" if path == "/" else "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.send_header("Content-Security-Policy", policy)
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Answer)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        tab = browser.open("http://127.0.0.1:%d/" % server.server_port, width=1280, height=900)
        wait("the large cluster is there", lambda: page_is_full(tab, 64), 30)
        wait("the charts have axes", lambda: texts(tab, ".y-axis span") == ["2K/s", "1K/s", "0/s", "10 µs", "5 µs", "0"], 30)
        wait("the application's problems are highlighted", lambda: texts(tab, "td[data-state=warn]") == [
            "61 GB of 64 GB (95%)", "no workers", "no workers", "behind", "revoked"], 30)
        check(texts(tab, "#queues-rows td:first-child") == [MARKUP, "(hidden)"], "the names of queues")
        #  From the text of the answer to the finished picture; the first times compile the script
        times = tab.run("""(async () => {
            const text = await (await fetch('/api/cluster')).text();
            const times = [];
            for (let round = 0; round < 5; round++) {
              const begun = performance.now();
              showTable(JSON.parse(text));
              showState(state);
              showMoves();
              document.body.getBoundingClientRect();
              map.getContext('2d').getImageData(0, 0, 1, 1);
              times.push(performance.now() - begun);
            }
            return times;
        })()""")
        #  A figure for readers of the log: other programs of the machine add to it
        say("64 members and 16,384 partitions: %s ms" % [round(took) for took in times])
        for width in (360, 1280):
            tab.shape(width=width, height=900, telephone=width < 500)
            tab.run("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
            check(tab.run("document.documentElement.scrollWidth") <= width, "it is wider than a screen of %d" % width)
            tables_fit(tab, width)
            check(tab.run("pitch") >= 3, "squares of %s px" % tab.run("pitch"))
            picture(tab, "large-%d" % width)
            tab.run("choose('node-07'), 0")
            picture(tab, "large-%d-chosen" % width)
            tab.run("choose('node-07'), 0")
        check(not tab.complaints(), "complaints: %s" % tab.complaints())
        tab.close()
    finally:
        server.shutdown()
        server.server_close()


def page_is_full(page, members):
    return page.run("document.querySelectorAll('#members-rows tr').length") == members and page.run("pitch") > 0


def play():
    with Cluster(partitions=271, profile="lan") as cluster, Browser(60 * PATIENCE) as browser:
        cluster.add("n1", "n2", "n3")
        addresses = {}
        for name, node in cluster.nodes.items():
            addresses[name] = "%s:%d" % (node.host, free_ports(node.host, 1)[0])
            cluster.start(name, "--set", "cluster.expect=3", "--set", "http.endpoint=tcp://" + addresses[name])
        for node in cluster.nodes.values():
            node.ready()
        cluster.wait_safe(3)
        store(cluster, cluster.nodes["n1"])
        watched = next(name for name in cluster.nodes if name != cluster.coordinator().name)
        page = browser.open("http://%s/" % addresses[watched], width=1280, height=900)
        wait("it is safe", lambda: page.run("verdict.dataset.state") == "good" and page_is_full(page, 3), 30)
        say("three members")
        picture(page, "three")
        stored_text_is_text(page)
        holders_are_shown(cluster, page, addresses[watched])
        keyboard_and_screen_reader(page)
        every_event_is_a_sentence(page)
        every_screen(page)
        large(browser, addresses[watched])
        a_member_fails_and_one_joins(cluster, page)
        check(not page.complaints(), "complaints: %s" % page.complaints())
        foreign = [url for url in page.asked() if not url.startswith(("http://%s/" % addresses[watched], "data:"))]
        check(not foreign, "it asks others: %s" % foreign)


if __name__ == "__main__":
    main("the page for browsers", play, 300)
