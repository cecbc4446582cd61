"""Requests that a web page can make a browser send, and logins to the status page /ui."""
import pytest

from e2e.security.exposure import NOT_SANITIZED, cpu_cost, member_with_metrics
from e2e.security.plain_http import UPGRADE, connect, head, receive_until, status_of
from harness import TRUSS, b64, http, wait_for

PUT = {"key": b"k", "value": b"v"}


def status_page(url, name, password):
    return http(url + "/ui", headers={"Authorization": "Basic " + b64(f"{name}:{password}")})


@pytest.mark.asan
class TestBrowsers:
    @pytest.mark.parametrize("origin", ["http://other.example", "null", "http://console.example"])
    def test_foreign_origin(self, lab, origin):
        member, metrics = member_with_metrics(lab, "--cors=https://console.example:443")
        assert member.http("/v3/kv/put", PUT, headers={"Origin": origin}).status == 403
        assert http(metrics + "/ui", headers={"Origin": origin}).status == 403
        for path in "/v3/watch", "/v3/kv/put":
            assert status_of(member.client_port, head(path, UPGRADE | {"Origin": origin}, "GET")) == 403, path
        assert member.get("k") is None
        for allowed in "https://console.example", member.client_url:
            assert member.http("/v3/kv/put", PUT, headers={"Origin": allowed}).status == 200, allowed

    def test_no_origin_at_the_peer_port(self, lab):
        assert lab.member().peer_http("/members", headers={"Origin": "http://other.example"}).status == 400

    def test_host_on_every_listener(self, lab):
        member, metrics = member_with_metrics(lab, "--host-whitelist=127.0.0.1,db.example")
        for url in member.client_url + "/version", metrics + "/ui", metrics + "/metrics", member.peer_url + "/members":
            assert [http(url, headers={"Host": host}).status for host in ("rebound.example:80", "db.example:80")] == [421, 200], url

    def test_probes_and_peers_need_no_listing(self, lab):
        member, metrics = member_with_metrics(lab, "--host-whitelist=127.0.0.1")
        member.call("cluster/member/update", ID=member.id, peerURLs=["http://peer.example:2380"])
        assert member.peer_http("/members", headers={"Host": "peer.example:2380"}).status == 200
        assert http(metrics + "/health", headers={"Host": "[::1]:2381"}).status == 200


class TestStatusPage:
    pytestmark = NOT_SANITIZED

    @pytest.fixture(scope="class")
    def with_users(self, class_lab):
        member, metrics = member_with_metrics(class_lab, "--bcrypt-cost=10")
        member.call("auth/user/add", name="carol", options={"no_password": True})
        member.enable_auth("right")
        return member, metrics

    def test_keys_are_shown_only_to_those_who_may_read_them(self, lab):
        member, metrics = member_with_metrics(lab, "--enable-ui")
        member.put("/payroll/a", "1")
        assert "payroll" not in http(metrics + "/ui").text
        assert "payroll" in member.http("/ui").text
        member.enable_auth("right")
        assert "payroll" in status_page(metrics, "root", "right").text

    @pytest.mark.parametrize("name, reason", [("root", "authentication failed"), ("carol", "no password user")])
    def test_failed_logins_are_logged(self, with_users, name, reason):
        member, metrics = with_users
        assert status_page(metrics, name, "pw-Qx7").status == 401
        member.wait_for_log(f'rejected a login to /ui.*"{name}".*127.0.0.1.*{reason}')
        assert "pw-Qx7" not in member.log

    def test_unknown_names_cost_as_much(self, with_users):
        member, metrics = with_users
        known, *others = (cpu_cost(member, status_page, metrics, name, "wrong") for name in ("root", "nobody", "carol"))
        assert min(others) > known / 4

    def test_queue_is_bounded(self, lab):
        port = lab.port()
        lab.member(TRUSS, f"--listen-metrics-urls=http://127.0.0.1:{port}", "--bcrypt-cost=10").enable_auth("right")
        links = [connect(port) for _ in range(100)]
        for link in links:
            link.sendall(head("/ui", {"Authorization": "Basic " + b64("root:wrong")}, "GET"))
        assert any(b" 429 " in receive_until(link, b"\r\n") for link in reversed(links))
        wait_for(lambda: status_page(f"http://127.0.0.1:{port}", "root", "right").status == 200, "the status page")
