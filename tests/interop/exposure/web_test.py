"""What a web page can make a browser send, and the page /ui."""
from members import Case, Member, ask, coded, connect, hear, soon
from wire import UPGRADE, head, status_of

PUT = '{"key":"aw==","value":"dg=="}'


def login(name, password):
    return {"Authorization": "Basic " + coded(f"{name}:{password}")}


class Browsers(Case):
    def test_foreign_origin(self):
        member = Member(self, "--cors=https://console.example:443")
        for origin in ({"Origin": "http://other.example"}, {"Origin": "null"}, {"Origin": "http://console.example"}):
            self.assertEqual(ask(member.port, "/v3/kv/put", PUT, origin).status, 403)
            self.assertEqual(ask(member.metrics_port, "/ui", None, origin).status, 403)
            for path in ("/v3/watch", "/v3/kv/put"):
                self.assertEqual(status_of(member.port, head(path, UPGRADE | origin, "GET")), 403)
        self.assertIsNone(member.get("k"))
        for origin in ("https://console.example", f"http://127.0.0.1:{member.port}"):
            self.assertEqual(ask(member.port, "/v3/kv/put", PUT, {"Origin": origin}).status, 200)

    def test_no_origin_at_the_peer_port(self):
        member = Member(self)
        self.assertEqual(ask(member.peer_port, "/members", None, {"Origin": "http://other.example"}).status, 400)

    def test_host_on_every_listener(self):
        member = Member(self, "--host-whitelist=127.0.0.1,db.example")
        for port, path in ((member.port, "/version"), (member.metrics_port, "/ui"), (member.metrics_port, "/metrics"), (member.peer_port, "/members")):
            self.assertEqual(ask(port, path, None, {"Host": "rebound.example:80"}).status, 421, path)
            self.assertEqual(ask(port, path, None, {"Host": "db.example:80"}).status, 200, path)

    def test_probes_and_peers_need_no_listing(self):
        member = Member(self, "--host-whitelist=127.0.0.1")
        own = member.call("cluster/member/list")["members"][0]["ID"]
        member.call("cluster/member/update", ID=own, peerURLs=["http://peer.example:2380"])
        self.assertEqual(ask(member.peer_port, "/members", None, {"Host": "peer.example:2380"}).status, 200)
        self.assertEqual(ask(member.metrics_port, "/health", None, {"Host": "[::1]:2381"}).status, 200)


class Page(Case):
    def with_users(self):
        member = Member(self, env={"ETCD_BCRYPT_COST": "10"})
        member.call("auth/user/add", name="carol", options={"no_password": True})
        member.enable_auth("right")
        return member

    def test_keys_are_named_to_who_may_read_them(self):
        member = Member(self, "--enable-ui")
        member.put("/payroll/a", "1")
        self.assertFalse(b"payroll" in ask(member.metrics_port, "/ui").body)
        self.assertIn(b"payroll", ask(member.port, "/ui").body)
        member.enable_auth("right")
        self.assertIn(b"payroll", ask(member.metrics_port, "/ui", None, login("root", "right")).body)

    def test_failed_logins_are_logged(self):
        member = self.with_users()
        for name, why in (("root", "authentication failed"), ("carol", "no password user")):
            self.assertEqual(ask(member.metrics_port, "/ui", None, login(name, "pw-Qx7")).status, 401)
            self.assertRegex(member.log(), f'refused a login to /ui.*"{name}".*127.0.0.1.*{why}')
        self.assertNotIn("pw-Qx7", member.log())

    def test_unknown_names_cost_as_much(self):
        member = self.with_users()
        known, *others = (member.cost(lambda: ask(member.metrics_port, "/ui", None, login(name, "wrong"))) for name in ("root", "nobody", "carol"))
        self.assertGreater(min(others), known / 4)

    def test_queue_is_bounded(self):
        member = self.with_users()
        links = [connect(member.metrics_port) for _ in range(100)]
        for link in links:
            link.sendall(head("/ui", login("root", "wrong"), "GET"))
        self.assertTrue(any(b" 429 " in hear(link, b"\r\n") for link in reversed(links)))
        soon(lambda: ask(member.metrics_port, "/ui", None, login("root", "right")).status == 200, "the page")
