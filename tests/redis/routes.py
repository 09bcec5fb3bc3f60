"""routes: an example of every writing command, and the routes by which it can reach its keys.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import itertools
import re

from servers import check
from wire import Error, plain, request

#  A word that begins with $ is a key, which holds the data of that name and has a TTL. $new and $new2 do not exist.
DATA = {"$text": "SET hello", "$number": "SET 10", "$hash": "HSET a 1 b 2", "$list": "RPUSH a b c", "$list2": "RPUSH x",
        "$set": "SADD a b c", "$set2": "SADD c d", "$zset": "ZADD 1 a 2 b 3 c", "$names": "ZADD 0 a 0 b 0 c",
        "$bitmap": "SETBIT 900 1", "$visitors": "PFADD a b", "$visitors2": "PFADD b c",
        "$stream": "XADD 1-1 f v"}
#  The stream also has a group with a pending entry, and one that has read nothing.
GROUPS = ("XGROUP CREATE $stream busy 0", "XGROUP CREATE $stream fresh 0", "XREADGROUP GROUP busy ann STREAMS $stream >")
EXAMPLES = """
    SET $text v; SET $text v KEEPTTL GET; SET $new v NX EX 50000; SET $list v; GETDEL $text; GETEX $text PERSIST
    GETSET $text v; SETEX $new 50000 v; PSETEX $new 50000000 v; SETNX $new v; MSET $text a $new b; MSETNX $new a $new2 b
    MSETNX $new a $text b; APPEND $text more; SETRANGE $text 2 xy; INCR $number; INCR $text; DECR $new; INCRBY $number 5
    DECRBY $number 5; INCRBYFLOAT $number 0.5; BITFIELD $text INCRBY u8 0 1; DEL $text $list $new; UNLINK $set $hash
    SETBIT $bitmap 9 1; BITOP XOR $list $text $number; PFADD $visitors c; PFMERGE $visitors $visitors2 $new
    EXPIRE $text 50000 GT; PEXPIRE $list 50000000; EXPIREAT $text 1; PEXPIREAT $set 1; PERSIST $hash
    RENAME $text $list; RENAME $list $text; RENAME $new $text; RENAMENX $set $new; COPY $text $new; COPY $zset $set REPLACE
    SETRANGE $new 2 xy; APPEND $new x; SETBIT $new 9 1; BITFIELD $new SET u8 0 1; INCRBYFLOAT $new 0.5; GETSET $new v
    SET $new v KEEPTTL; PFADD $new a
    SETNX $text v; SADD $set a; HSETNX $hash a 1; EXPIRE $text 50000 NX; RENAMENX $set $text; COPY $text $set
    HSET $hash c 3; HMSET $new a 1; HSETNX $hash c 3; HDEL $hash a; HINCRBY $hash a 2; HINCRBYFLOAT $hash a 0.5
    LPUSH $list z; LPUSH $text z; RPUSH $new z; LPUSHX $list z; RPUSHX $new z; LPOP $list 2; RPOP $list2; LSET $list 1 z
    LINSERT $list BEFORE b z; LREM $list 0 b; LTRIM $list 1 1; LMOVE $list $list2 LEFT RIGHT; LMOVE $list $text LEFT LEFT
    RPOPLPUSH $list2 $new; BLPOP $new $list 1; BRPOP $list 1; BLMOVE $list $new LEFT LEFT 1; BRPOPLPUSH $list $list2 1
    LMPOP 2 $new $list LEFT COUNT 2; BLMPOP 1 1 $list RIGHT COUNT 2; ZMPOP 2 $new $zset MIN; BZMPOP 1 1 $zset MAX COUNT 2
    SADD $set z; SREM $set a; SPOP $set; SMOVE $set $set2 a; SUNIONSTORE $set $set $set2; SUNIONSTORE $set $set2 $text
    SINTERSTORE $text $set $set2; SDIFFSTORE $set2 $set $set; ZADD $zset 4 d; ZINCRBY $zset 2 a; ZREM $zset a
    ZUNIONSTORE $zset 2 $zset $set2 WEIGHTS 2 3; ZINTERSTORE $text 2 $zset $set AGGREGATE MAX; ZDIFFSTORE $names 2 $zset $set
    ZUNIONSTORE $zset 2 $names $list; SORT $set ALPHA DESC STORE $list; SORT $list STORE $list2; SORT $new STORE $list
    ZREMRANGEBYRANK $zset 0 1; ZREMRANGEBYSCORE $zset 1 2; ZREMRANGEBYLEX $names - [b; ZPOPMIN $zset; ZPOPMAX $zset 2
    BZPOPMIN $zset 1; BZPOPMAX $zset 1; ZRANGESTORE $names $zset 0 1; XADD $stream 2-* g w; XDEL $stream 1-1
    XTRIM $stream MAXLEN 0; XSETID $stream 9-9; XREADGROUP GROUP fresh bob STREAMS $stream >; XACK $stream busy 1-1
    XCLAIM $stream busy bob 0 1-1; XAUTOCLAIM $stream busy ann 0 0; XGROUP CREATE $new g 0 MKSTREAM; XGROUP DESTROY $stream busy
    XGROUP SETID $stream busy 0; XGROUP CREATECONSUMER $stream busy bob; XGROUP DELCONSUMER $stream busy ann
"""
COMMANDS = [line.split() for line in re.split(r"[;\n]", EXAMPLES.strip())]
READERS = {b"none": "EXISTS", b"string": "GET", b"hash": "HGETALL", b"list": "LRANGE 0 -1", b"set": "SMEMBERS",
           b"zset": "ZRANGE 0 -1 WITHSCORES", b"stream": "XRANGE - +"}
CALL = "return redis.pcall(unpack(ARGV))"
#  A script that declares no key runs on the gateway.
Route = collections.namedtuple("Route", "form spread")
ROUTES = [Route(form, spread) for form in ("alone", "MULTI", "script", "script without keys") for spread in (False, True)]
SCRIPT_ROUTES = [route for route in ROUTES if route.form.startswith("script")]


def pipeline(client, commands):
    client.send(b"".join(request(*command) for command in commands))
    return [plain(client.reply()) for _ in commands]


def on_key(text, key):
    name, *arguments = text.split()
    return [name, key, *arguments]


class Trial:
    """One command on fresh keys. Transactions and scripts also write $other, so that they can span partitions."""
    numbers = itertools.count()

    def __init__(self, client, command, route, expiry="EXPIRE 30000"):
        self.client, self.command, self.route = client, command, route
        names, number = dict.fromkeys([*(word for word in command if word[0] == "$"), "$other"]), next(self.numbers)
        self.keys = {name: b"{%d}%d%s" % (at * route.spread, number, name.encode()) for at, name in enumerate(names)}
        pipeline(client, [step for name, key in self.keys.items() if name in DATA
                          for step in (on_key(DATA[name], key), on_key(expiry, key))])
        if "$stream" in self.keys:
            pipeline(client, [[self.keys.get(word, word) for word in step.split()] for step in GROUPS])

    def run(self, prologue=""):
        """`prologue` is Lua code that a script runs first."""
        words, other = [self.keys.get(word, word) for word in self.command], self.keys["$other"]
        if self.route.form == "alone":
            return self.client.value(*words)
        if self.route.form == "pipeline":
            return pipeline(self.client, [["SET", other, ""], ["STRLEN", other], ["SET", other, ""], words])[-1]
        if self.route.form == "MULTI":
            replies = pipeline(self.client, [["MULTI"], ["SET", other, ""], words, ["EXEC"]])[-1]
            return replies if isinstance(replies, Error) else replies[1]
        keys = self.keys.values() if self.route.form == "script" else []
        script = "redis.call('SET', table.remove(ARGV), '') local padding = ARGV[2] .. '+' %s %s" % (prologue, CALL)
        return self.client.value("EVAL", script, len(keys), *keys, *words, other)

    def read(self, key):
        kind, ttl = pipeline(self.client, [["TYPE", key], ["TTL", key]])
        value = self.client.value(*on_key(READERS[kind], key))
        if kind == b"stream":
            value = value, self.client.value("XINFO", "GROUPS", key)
        if kind == b"set":
            value = len(value) if self.command[0] == "SPOP" else sorted(value)
        return kind, dict(zip(value[::2], value[1::2])) if kind == b"hash" else value, round(ttl, -4)

    @property
    def named_keys(self):
        return list(self.keys.values())[:-1]

    def state(self):
        return [self.read(key) for key in self.named_keys]

    def outcome(self, prologue=""):
        reply = re.sub(r"\{\d\}\d+", "", repr(self.run(prologue)))
        return len(reply) if self.command[0] == "SPOP" else reply, self.state()


def compare(what, trials, observe, exceptions=frozenset()):
    differences = {}
    for same_command in trials:
        seen = {trial.route: observe(trial) for trial in same_command}
        if different := {route: one for route, one in seen.items() if one != seen[ROUTES[0]]}:
            differences[same_command[0].command[0]] = same_command[0].command, seen[ROUTES[0]], different
    unexpected = [str(found) for name, found in differences.items() if name not in exceptions]
    check(not unexpected, "%s depend on the route:\n%s" % (what, "\n".join(unexpected)))
    check(exceptions <= set(differences), "%s now agree for %s" % (what, exceptions - set(differences)))
