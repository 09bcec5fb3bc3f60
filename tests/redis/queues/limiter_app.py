"""limiter_app: Flask-Limiter with the moving window strategy.

SPDX-License-Identifier: MPL-2.0
"""
from concurrent.futures import ThreadPoolExecutor

from flask import Flask
from flask_limiter import Limiter
from flask_limiter.util import get_remote_address

from common import URL, expect, main, until

app = Flask(__name__)
limiter = Limiter(get_remote_address, app=app, storage_uri=URL, strategy="moving-window", headers_enabled=True)


@app.route("/hourly")
@limiter.limit("10 per hour")
def hourly():
    return "ok"


@app.route("/brief")
@limiter.limit("2 per second")
def brief():
    return "ok"


def get(path):
    return app.test_client().get(path)


def features():
    expect(get("/hourly").headers["X-RateLimit-Remaining"], "9")
    with ThreadPoolExecutor(4) as pool:
        expect(sorted(response.status_code for response in pool.map(get, ["/hourly"] * 20)), [200] * 9 + [429] * 11)
    until(lambda: get("/brief").status_code == 429)
    until(lambda: get("/brief").status_code == 200)
    limiter.reset()
    expect(get("/hourly").status_code, 200)


main(features=features)
