"""The survey's jobs whose cost could grow faster than their size. Each one runs on a new server, at the sizes N and 10 N."""
from .data import Data, Server, load

SIZES = {"pages of an old list after churn": 10_000, "resuming watches": 1000, "users with a role each": 100,
         "users who share permissions": 30, "queue on one lock": 200}


def time_job(job, data, side):
    server = Server(side, "growth").launch()
    try:
        server.revision()
        return load(job, data, server.url, [server.process])
    finally:
        server.stop()


def add_rows(table, seed):
    for job, size in SIZES.items():
        for data in (Data("empty", 0, seed, keys) for keys in (size, 10 * size)):
            table.add(job, f"N = {data.keys}", lambda side, job=job, data=data: time_job(job, data, side))
