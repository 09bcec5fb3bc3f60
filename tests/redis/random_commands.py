"""random_commands: seeded random commands on collections, valid and invalid, and a comparison of their replies.

SPDX-License-Identifier: MPL-2.0
"""
import random

#  Each word in lower case is replaced by the method of that name; a trailing * repeats it, and ? makes it optional.
TEMPLATES = {
    "hash": """HSET key pair pair*; HSET key pair; HMSET key pair pair*; HSETNX key member value; HDEL key member member*;
        HGET key member; HMGET key member member*; HEXISTS key member; HSTRLEN key member; HLEN key; HGETALL key; HKEYS key;
        HVALS key; HINCRBY key member integer; HINCRBYFLOAT key member decimal; HSET key member integer; HSET key member""",
    "list": """LPUSH key value value*; RPUSH key value value*; LPUSHX key value; RPUSHX key value; LPOP key count?;
        RPOP key count?; LLEN key; LRANGE key index index; LINDEX key index; LSET key index value; LREM key count value;
        LINSERT key side value value; LTRIM key near far; LPOS key value lpos_option*; LMOVE key key end end;
        RPOPLPUSH key key; LREM key index value""",
    "set": """SADD key member member*; SADD key member*; SREM key member member*; SCARD key; SISMEMBER key member;
        SMISMEMBER key member member*; SMEMBERS key; SMOVE key key member; SUNION key key*; SINTER key key*; SDIFF key key*;
        SUNIONSTORE key key key; SINTERSTORE key key key; SDIFFSTORE key key key; SINTERCARD 2 key key limit_count?""",
    "zset": """ZADD key scored scored*; ZADD key zadd_flag* scored scored*; ZADD key zadd_flag INCR scored;
        ZINCRBY key score member; ZREM key member member*; ZCARD key; ZSCORE key member; ZMSCORE key member member*;
        ZRANK key member; ZREVRANK key member; ZCOUNT key bound bound; ZRANGE key index index range_option*;
        ZRANGE key bound bound BYSCORE range_option*; ZREVRANGE key index index range_option?; ZPOPMIN key count?;
        ZRANGEBYSCORE key bound bound range_option*; ZREVRANGEBYSCORE key bound bound range_option*; ZPOPMAX key count?;
        ZREMRANGEBYRANK key index index; ZREMRANGEBYSCORE key bound bound; ZRANGESTORE key key index index""",
    "lex": """ZADD key 0 member; ZADD key 0 member 0 member; ZRANGEBYLEX key lex lex limit?; ZREVRANGEBYLEX key lex lex limit?;
        ZLEXCOUNT key lex lex; ZREMRANGEBYLEX key lex lex; ZRANGE key lex lex BYLEX range_option*; ZRANK key member""",
    "stream": """XADD key new_id pair pair*; XADD key new_id pair; XADD key xadd_option* new_id pair; XLEN key; XDEL key id id*;
        XRANGE key range_id range_id count_option?; XREVRANGE key range_id range_id count_option?; XTRIM key trim;
        XREAD count_option? STREAMS key read_id; XREAD STREAMS key key 0 whole_id;
        XINFO STREAM key; XSETID key whole_id""",
}
GENERIC = """TYPE key; EXISTS key; DEL key; RENAME key key; RENAMENX key key; COPY key key REPLACE; COPY key key; GET key;
    SET key value; APPEND key value; INCR key; STRLEN key; MGET key key; GETEX key EX 5000; EXPIRE key 5000; PERSIST key;
    EXPIRE key 6000 NX; SET key value GET; GETDEL key; INCRBYFLOAT key 1; SETRANGE key 1 value; SETNX key value"""
#  These would wait outside a transaction.
IN_MULTI = {"list": "BLPOP key key 1; BRPOP key 0; BLMOVE key key end end 1; BRPOPLPUSH key key 0.5",
            "zset": "BZPOPMIN key key 1; BZPOPMAX key 1"}
UNORDERED = {"SMEMBERS": 1, "SUNION": 1, "SINTER": 1, "SDIFF": 1, "HKEYS": 1, "HVALS": 1, "HGETALL": 2}
READ_ALL = {"string": "GET", "hash": "HGETALL", "list": "LRANGE 0 -1", "set": "SMEMBERS", "zset": "ZRANGE 0 -1 WITHSCORES",
            "stream": "XRANGE - +", "none": "EXISTS"}


def normal(words, reply):
    """The reply without what Redis leaves unspecified: the order of members, and its own data structures."""
    kind, value = reply
    size = UNORDERED.get(words[0])
    if size and isinstance(value, list):
        return kind, sorted(value[at:at + size] for at in range(0, len(value), size))
    if words[0] == "XINFO" and isinstance(value, list):
        return kind, value[:2] + value[6:]
    return reply


class Commands:
    """`spread` is the number of different members, and so bounds the size of a collection."""

    def __init__(self, seed, kind, keys, spread):
        self.random = random.Random(seed)
        self.kind, self.keys, self.spread, self.time = kind, keys, spread, 1

    def pick(self, *choices):
        return self.random.choice(choices)

    def rarely(self, usual, *odd):
        return self.pick(*odd) if self.random.random() < 0.03 else usual

    def make(self, templates):
        words = []
        for word in self.pick(*templates.split(";")).split():
            name = word.rstrip("*?")
            for _ in range({"*": self.pick(0, 1, 1, 2, 7), "?": self.pick(0, 1)}.get(word[-1], 1)):
                made = getattr(self, name)() if name.islower() else name
                words += [str(part) for part in made] if isinstance(made, tuple) else [str(made)]
        return words

    def next(self, in_multi=False):
        chance = self.random.random()
        if chance < 0.06 and in_multi and self.kind in IN_MULTI:
            return self.make(IN_MULTI[self.kind])
        if chance > 0.97 and self.kind != "lex":
            return self.make(self.pick(GENERIC, GENERIC, *(text for kind, text in TEMPLATES.items() if kind != "lex")))
        return self.make(TEMPLATES[self.kind])

    def fill(self, key):
        """Commands that make a collection of about `spread` elements."""
        if self.kind == "stream":
            return [["XADD", key, "%d-*" % self.later(), *self.pair()] for _ in range(self.spread)]
        name, item = {"hash": ("HSET", self.pair), "list": ("RPUSH", lambda: (self.value(),)),
                      "set": ("SADD", lambda: (self.member(),)), "lex": ("ZADD", lambda: ("0", self.member())),
                      "zset": ("ZADD", lambda: (str(self.random.randrange(-40, 40)), self.member()))}[self.kind]
        return [[name, key, *(word for _ in range(self.spread) for word in item())]]

    def key(self):
        return self.pick(*self.keys)

    def member(self):
        number = self.random.randrange(self.spread)
        return "" if number == 7 else "m%d" % number + "." * {0: 600, 1: 260, 2: 120}.get(number % 23, number % 5)

    def value(self):
        return self.member()

    def pair(self):
        return self.member(), self.value()

    def integer(self):
        return self.rarely(self.random.randrange(-9, 99), "x", "", "1.5", 2 ** 63 - 1, -2 ** 63, 2 ** 63)

    def decimal(self):
        return self.rarely(self.pick(0.5, -2.25, 3, "1e3"), "x", "", "inf", "nan")

    def count(self):
        return self.rarely(self.pick(0, 1, 2, 3, 40), -1, "x")

    def index(self):
        return self.rarely(self.pick(0, -1, 1, -2, self.random.randrange(-self.spread, self.spread)), "x", 2 ** 62, -2 ** 62)

    def near(self):
        return self.rarely(self.random.randrange(self.spread // 20 + 2), -3, self.spread // 2)

    def far(self):
        return self.rarely(-1 - self.random.randrange(self.spread // 20 + 2), 2, self.spread // 2, "x")

    def side(self):
        return self.rarely(self.pick("BEFORE", "after"), "x")

    def end(self):
        return self.rarely(self.pick("LEFT", "right"), "x")

    def lpos_option(self):
        return self.rarely((self.pick("RANK", "COUNT", "MAXLEN"), self.pick(-2, -1, 0, 1, 2, 50)), ("x", 1), ("RANK",))

    def score(self):
        return self.rarely(self.pick(self.random.randrange(-40, 40), self.random.randrange(9) / 8, 0.1, 1.7e12),
                           "inf", "-inf", "+inf", "nan", "x", "", "1e400", " 1")

    def scored(self):
        return self.score(), self.member()

    def zadd_flag(self):
        return self.pick("NX", "XX", "GT", "LT", "CH", "ch")

    def bound(self):
        return self.pick("", "", "(") + str(self.pick(self.score(), self.score(), "-inf", "+inf"))

    def lex(self):
        return self.rarely(self.pick("-", "+", "[" + self.member(), "(" + self.member(), "[m"), "m", "", "+m")

    def limit(self):
        return "LIMIT", self.pick(0, 1, 5, -1), self.rarely(self.pick(-1, 0, 1, 9), "x")

    def limit_count(self):
        return "LIMIT", self.count()

    def range_option(self):
        return self.rarely(self.pick("WITHSCORES", "WITHSCORES", "REV", self.limit()), "x", "BYSCORE")

    def later(self):
        self.time += self.pick(0, 0, 0, 1, 3)
        return self.time

    def new_id(self):
        time = self.later()
        return self.rarely(self.pick("%d-*" % time, "%d-*" % time, "%d-%d" % (time, self.random.randrange(300)), time),
                           "0-0", "1-1", "x", "1-x", "-", "")

    def whole_id(self):
        return "%d-%d" % (max(0, self.time + self.pick(-2, 0, 1)), self.pick(0, 5))

    def id(self):
        time = self.random.randrange(self.time + 2)
        return self.rarely(self.pick(time, "%d-%d" % (time, self.pick(0, 1, 2))), "x", "+", "1-2-3")

    def read_id(self):
        """Redis 7.0 does not know the ID + in XREAD."""
        found = self.id()
        return "-" if found == "+" else found

    def range_id(self):
        return self.pick("-", "+", self.id(), self.id(), "(%s" % self.id())

    def count_option(self):
        return "COUNT", self.count()

    def trim(self):
        strategy = self.pick(("MAXLEN", self.spread - self.random.randrange(self.spread // 3)),
                             ("MINID", self.random.randrange(self.time // 2 + 1)))
        return self.rarely(self.pick(strategy, (strategy[0], "=", strategy[1])), ("MAXLEN", -1), ("MINID", "x"),
                           ("MAXLEN", 5, "LIMIT", 3), ("LIMIT", 3))

    def xadd_option(self):
        return self.pick("NOMKSTREAM", self.trim())
