import hashlib
import socket
import subprocess
import unittest

import servers
from cases import CONFIG
from subject import BIN, WORK, post, releases, serving
from test_tls import takes_pings, unverified


def own(server):
    return post(server, "cluster/member/list")["members"][0]


def id_of(url):
    return str(int(hashlib.sha1((url + "etcd-cluster").encode()).hexdigest()[:16], 16))


class Spelling(unittest.TestCase):
    def test_space_around_urls_stays_out_of_ids(self):
        with serving("--initial-cluster=,s1= {peer}\r\n,") as server:
            self.assertEqual(own(server)["ID"], id_of(server.values["peer"]))

    def test_also_in_a_restore(self):
        with serving() as server:
            snapctl = BIN + "/snapctl"
            subprocess.run([snapctl, "save", WORK + "/db", "--endpoints", server.endpoint], check=True, capture_output=True)
        url = server.values["peer"]
        subprocess.run([snapctl, "restore", WORK + "/db", "--name=s1", f"--data-dir={WORK}/restored", f"--initial-cluster=s1= {url}\n,",
                        "--initial-advertise-peer-urls= " + url], check=True, capture_output=True)
        with serving(f"--data-dir={WORK}/restored") as server:
            self.assertEqual(own(server)["ID"], id_of(url))

    @releases("3.6", "3.7")
    def test_addresses_compare_by_meaning_and_are_kept_as_written(self):
        port = servers.free_ports()[0]
        for listed, advertised in (("[0:0:0:0:0:0:0:0001]:", "[::1]:"), ("[::FFFF:7f00:1]:", "127.0.0.1:0")):
            with serving(f"--initial-cluster=s1=HTTP://{listed}{port}", f"--initial-advertise-peer-urls=http://{advertised}{port}") as server:
                self.assertEqual(own(server)["ID"], id_of(f"http://{listed}{port}"))

    @releases("3.6", "3.7")
    def test_words_in_any_case(self):
        with serving(variables={"ETCD_LOG_LEVEL": "Warn"}) as server:
            self.assertNotIn("ready to serve", server.text())

    @releases("3.7")
    def test_the_old_and_the_new_variable(self):
        both = {"ETCD_EXPERIMENTAL_CORRUPT_CHECK_TIME": "1h", "ETCD_CORRUPT_CHECK_TIME": "2h"}
        with serving(level="3.7", variables=both) as server:
            self.assertIn('"corrupt-check-time-interval":"2h0m0s"', server.text())


class ConfigFile(unittest.TestCase):
    def test_an_empty_variable_names_none(self):
        with serving(variables={"ETCD_CONFIG_FILE": ""}) as server:
            self.assertEqual(own(server)["name"], "s1")

    def test_flags_beside_it_get_a_word(self):
        with serving("--name=other", config=CONFIG) as server:
            self.assertIn("ignored", server.text())

    def test_keys_out_of_place_lock_nobody_out(self):
        port = servers.free_ports()[0]
        text = CONFIG.replace("{client}", f"{{client}},https://127.0.0.1:{port}", 1) + f"""client-transport-security:
  cert-file: {WORK}/server.pem
  key-file: {WORK}/server.key
client-cert-auth: true
trusted-ca-file: {WORK}/ca.pem
"""
        with serving(config=text):
            self.assertTrue(takes_pings(unverified(port)))

    @releases("3.6", "3.7")
    def test_socket_options(self):
        with serving(config=CONFIG + "socket-options:\n  reuse-port: true\n") as server:
            with socket.create_server(("127.0.0.1", server.port), reuse_port=True) as beside:
                self.assertEqual(beside.getsockname()[1], server.port)
