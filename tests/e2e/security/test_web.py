"""Requests that a web page can make a browser send, and logins to the status page /ui."""
import pytest

from e2e.proxy.proxies import start_proxy
from e2e.security.exposure import NOT_SANITIZED, cpu_cost, member_with_metrics
from e2e.security.plain_http import UPGRADE, connect, head, receive_until, status_of
from harness import TRUSS, ClientTls, b64, http, wait_for

PUT = {"key": b"k", "value": b"v"}


def status_page(url, name, password):
    return http(url + "/ui", headers={"Authorization": "Basic " + b64(f"{name}:{password}")})


def page_at(host):
    """Returns the headers of a page whose own address leads to the server."""
    return {"Host": host, "Origin": f"http://{host}"}


@pytest.mark.asan
class TestDefaultOrigins:
    REJECTED = ({"Origin": "https://page.example"}, {"Origin": "null"}, {"Origin": "http://127.0.0.1:1"}, {"Origin": "*"},
                page_at("rebound.example:2379"), page_at("localhost.example"), page_at("127.0.0.1.example:2379"))
    ALLOWED = ({}, {"Host": "rebound.example"}, page_at("10.1.2.3:2379"), page_at("[::1]:2379"), page_at("localhost:2379"),
               page_at("DB.example:8080"))

    @pytest.fixture(scope="class")
    def server(self, class_lab):
        return member_with_metrics(class_lab, "--enable-ui", "--enable-pprof", "--advertise-client-urls=http://db.example:2379")

    @staticmethod
    def statuses(server, headers, key):
        member, metrics = server
        pages = [member.client_url + path for path in ("/ui", "/top", "/metrics", "/debug/vars", "/debug/pprof/cmdline")]
        return {member.http("/v3/kv/put", {"key": key, "value": b"v"}, headers=headers).status,
                status_of(member.client_port, head("/v3/kv/put", headers, "OPTIONS")),
                status_of(member.client_port, head("/v3/watch", UPGRADE | headers, "GET")),
                *(http(url, headers=headers).status for url in [*pages, metrics + "/ui", metrics + "/metrics"])}

    @pytest.mark.parametrize("headers", REJECTED, ids=str)
    def test_a_web_page_is_rejected(self, server, headers):
        assert self.statuses(server, headers, b"rejected") == {403}
        assert server[0].get("rejected") is None

    @pytest.mark.parametrize("headers", ALLOWED, ids=str)
    def test_other_clients_are_served_without_cors_headers(self, server, headers):
        assert self.statuses(server, headers, b"allowed") == {200, 101}
        assert "access-control" not in str(server[0].http("/version", headers=headers).headers).lower()


@pytest.mark.asan
class TestBrowsers:
    @pytest.mark.parametrize("cors, granted", [("*", "*"), ("https://page.example:443", "https://page.example")])
    def test_a_listed_origin_may_read_the_response(self, lab, cors, granted):
        response = lab.member(TRUSS, f"--cors={cors}").http("/v3/kv/put", PUT, headers={"Origin": "https://page.example"})
        assert (response.status, response.headers["Access-Control-Allow-Origin"]) == (200, granted)

    def test_a_whitelisted_host_is_no_origin(self, lab):
        member = lab.member(TRUSS, "--host-whitelist=127.0.0.1,a.example,b.example", "--cors=http://b.example:80")
        assert [member.http("/v3/kv/put", PUT, headers=page_at(host)).status for host in ("a.example", "b.example")] == [403, 200]

    def test_any_own_name_counts_with_tls(self, lab):
        ca, url, member = lab.certificates.ca("ca"), f"https://127.0.0.1:{lab.port()}", lab.member(start=False)
        member.start(f"--listen-client-urls={member.client_url},{url}", *lab.certificates.issue("server", ca).flags())
        for origin, expected in ("https://db.example", 200), ("https://page.example", 403):
            assert http(url + "/v3/kv/put", PUT, headers={"Host": "db.example", "Origin": origin}, tls=ClientTls(ca).context).status == expected

    def test_the_grpc_proxy_serves_no_web_page(self, lab):
        metrics = f"http://127.0.0.1:{lab.port()}"
        proxy = start_proxy(lab, TRUSS, "grpc-proxy", f"--endpoints={lab.member().client_url}", f"--metrics-addr={metrics}")
        for url in f"http://{proxy.address}/metrics", metrics + "/health":
            assert [http(url, headers=headers).status for headers in ({"Origin": "https://page.example"}, page_at("rebound.example"))] == [403, 403]
            assert [http(url, headers=headers).status for headers in ({}, page_at("localhost"))] == [200, 200]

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

    def test_a_user_without_the_permission_is_asked_for_another_login(self, with_users):
        member, metrics = with_users
        member.call("auth/user/add", name="dave", password="right")
        member.put("/payroll/a", "1")
        response = status_page(metrics, "dave", "right")
        assert response.status == 401 and "Basic" in response.headers["WWW-Authenticate"] and "payroll" not in response.text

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
