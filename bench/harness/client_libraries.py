#  client_libraries: the Python, Node.js, Java and Go clients on a standalone node, against the Redis clients of each language
#  on redis-server. In one program for each language, the clients take turns for ROUNDS rounds of COUNT requests, which are
#  environment variables. The program prints a JSON object for each workload, with each client's time per request by round.
#  SPDX-License-Identifier: MPL-2.0
import glob
import os
import sys
from functools import cache, partial

from . import processes
from .bench import Bench
from .lines import THOUSANDS, Line

PROGRAMS = os.path.dirname (os.path.dirname (os.path.realpath (__file__)))
CLIENTS = os.path.join (os.path.dirname (PROGRAMS), 'clients')
COUNT = 5000
COMMON = dict.fromkeys (('one PUT at a time', 'one GET at a time', '50 tasks, PUT', '50 tasks, GET'), 1.0)

#  The language, its Redis clients, and the workloads in which they take part with the target for each
COMPARISONS: list [tuple [str, tuple [str, ...], dict [str, float] | dict [str, None]]] = [
    ('Python', ('redis-py', 'GLIDE'), COMMON),
    ('Python', ('redis-py',), {'100 PUT, pipeline': 2.0, '100 GET, pipeline': 2.0}),
    ('Python', ('redis-py', 'GLIDE'), {'100 PUT, MSET': None, '100 GET, MGET': None}),
    ('Node.js', ('ioredis', 'ioredis with automatic pipelining', 'node-redis', 'GLIDE'), COMMON),
    ('Java', ('Jedis', 'Lettuce'), COMMON),
    ('Java', ('Jedis',), {'CPU per GET': 0.77}),
    ('Java', ('Lettuce',), {'50 futures, PUT': 1.0, '50 futures, GET': 1.0}),
    ('Go', ('go-redis', 'rueidis'), COMMON)]


def _command (bench: Bench, language: str, endpoint: str, port: int) -> list [str]:
    """Builds the language's program if it needs that."""
    if language == 'Go':
        program = os.path.join (bench.build, 'bench-clients-go')
        processes.output (['go', 'build', '-C', os.path.join (PROGRAMS, 'go'), '-buildvcs=false', '-o', program, '.'])
        return [program, endpoint, f'127.0.0.1:{port}']
    if not bench.options.peers:
        raise processes.Failed (f'the Redis clients for {language} are missing; see --peers')
    peers = partial (os.path.join, bench.options.peers)
    if language == 'Python':
        return [f'PYTHONPATH={os.path.join (CLIENTS, "python")}:{peers ("python")}', sys.executable, '-B',
                os.path.join (PROGRAMS, 'clients.py'), endpoint, str (port)]
    if language == 'Node.js':
        return ['node', os.path.join (PROGRAMS, 'clients.mjs'), endpoint, str (port), peers ('node')]
    classes = bench.directory ()
    path = f'{classes}:{peers ("java", "*")}'
    processes.output (['javac', '-encoding', 'UTF-8', '--release', '25', '-proc:none', '-cp', path, '-d', classes,
                       os.path.join (PROGRAMS, 'Clients.java'),
                       *glob.glob (os.path.join (CLIENTS, 'java', 'src', 'main', 'java', 'zgrid', '*.java'))])
    return ['java', '-cp', path, 'Clients', endpoint, str (port)]


def clients (bench: Bench) -> list [Line]:
    zgrid, redis = cache (bench.zgridd), cache (processes.Redis)

    @cache
    def microseconds (language: str) -> dict [str, dict [str, list [float]]]:
        command = ['env', f'ROUNDS={bench.options.rounds}', f'COUNT={max (50, bench.size (COUNT))}',
                   *_command (bench, language, zgrid () [1], redis ().port)]
        return {line ['what']: line ['microseconds'] for line in processes.output_json_lines (command)}

    def rate (language: str, what: str, client: str) -> float:
        return 1e6 / microseconds (language) [what] [client] [bench.round]

    return [Line (f'{language} client: {what}', THOUSANDS, partial (rate, language, what, 'zgrid'),
                  {peer: partial (rate, language, what, peer) for peer in peers}, target)
            for language, peers, workloads in COMPARISONS for what, target in workloads.items ()]
