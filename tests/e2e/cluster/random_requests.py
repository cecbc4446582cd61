"""Random requests for the JSON gateway. They use few keys, so that they often conflict."""
import random

KEYS = [b"k%02d" % i for i in range(40)]
LEASES = [5, 6]


class Requests(random.Random):
    revision = 1  # The revision of the latest compaction.

    def span(self):
        key = self.choice(KEYS)
        return {"key": key, "range_end": self.choice([b"", b"", key + b"x", key + b"z", b"l", b"\0"])}

    def permission(self):
        return {"permType": self.choice([0, 1, 1, 2]), **self.span()}

    def put(self):
        return {"key": self.choice(KEYS), "prev_kv": self.random() < 0.2,
                **self.choices([{"value": b"%d" % self.randrange(3)}, {"ignore_value": True}], [9, 1])[0],
                **self.choices([{}, {"lease": self.choice(LEASES)}, {"ignore_lease": True}], [16, 3, 1])[0]}

    def delete(self, endless):
        key = self.choice(KEYS)
        return {"key": key, "range_end": b"\0" if endless and key > b"k30" else b"", "prev_kv": self.random() < 0.3}

    def range(self):
        return {**self.span(), "revision": self.choice([0, 0, 0, self.revision, self.revision + 10**6, 1, -5]),
                "sort_target": self.randrange(5), "sort_order": self.randrange(3), "limit": self.choice([0, 4]),
                "keys_only": self.random() < 0.3}

    def compare(self):
        return {**self.span(), "target": 0, "result": self.randrange(4), "version": self.randrange(3)}

    def txn(self, daring, depth=0):
        """With `daring`, the result may be a transaction that makes an etcd member diverge or crash if it is sent to that member."""
        def op():
            kind = self.choices(["put", "delete_range", "range", "txn"], [6, 1, 3 * (daring or depth > 0), depth < 2])[0]
            make = {"put": self.put, "delete_range": lambda: self.delete(daring), "range": self.range,
                    "txn": lambda: self.txn(daring, depth + 1)}
            return {"request_" + kind: make[kind]()}
        return {"compare": [self.compare() for _ in range(self.randrange(2))],
                "success": [op() for _ in range(self.randint(1, 3))], "failure": [op() for _ in range(self.randrange(3))]}

    def write(self, daring):
        """Returns a path and its request."""
        return self.choices([("kv/put", self.put()), ("kv/txn", self.txn(daring)), ("kv/deleterange", self.delete(True)),
                             ("lease/grant", {"ID": self.choice(LEASES), "TTL": 10**6}),
                             ("lease/revoke", {"ID": self.choice(LEASES)})], [16, 28, 2, 3, 1])[0]

    def read(self):
        if self.random() < 0.7:
            return "kv/range", self.range()
        return "kv/txn", {"compare": [self.compare()], "success": [{"request_range": self.range()}]}
