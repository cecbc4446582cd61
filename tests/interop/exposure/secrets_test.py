"""Passwords, files that others might read, and values made to be costly."""
import os
import tempfile

from members import MIB, PATIENCE, WORK, Case, Member, ask, read, soon

SECRET = "pw-Qx7secretU"


class Secrets(Case):
    def test_unknown_variables_by_name_alone(self):
        log = Member(self, env={"ETCD_ROOT_PASSWORD": SECRET}).log()
        self.assertEqual(("ETCD_ROOT_PASSWORD" in log, SECRET in log), (True, False))

    def test_command_line(self):
        member = Member(self, "--enable-pprof", "--discovery-password", SECRET, f"-discovery-password={SECRET}", f"--discovery-user=me:{SECRET}",
                        f"--discovery-proxy=http://me:{SECRET}@127.0.0.1:1")
        for shown in (ask(member.port, "/debug/vars").body, ask(member.port, "/debug/pprof/cmdline").body, read(member.proc + "/cmdline")):
            self.assertIn(b"--discovery-user=me:", shown)
            self.assertNotIn(SECRET.encode(), shown)
        self.assertNotIn(SECRET, member.log())

    def test_no_cores_unless_asked_for(self):
        member = Member(self, env={"GOTRACEBACK": ""})
        self.assertRegex(read(member.proc + "/limits"), rb"core file size +0 +0 ")
        self.assertEqual(int(read(member.proc + "/coredump_filter"), 16), 0)
        asked = Member(self, env={"GOTRACEBACK": "crash"})
        self.assertEqual(read(asked.proc + "/coredump_filter"), read("/proc/self/coredump_filter"))

    def test_files_are_private(self):
        log = tempfile.mkdtemp(dir=WORK) + "/member.log"
        member = Member(self, f"--log-outputs={log}", "--snapshot-count=2")
        soon(lambda: member.put("k", "v") or member.files("snap/*.snap"), "a snapshot")
        for file in (log, *member.files("snap/*.snap"), *member.files("snap/db"), *member.files("wal/*.wal")):
            self.assertEqual(os.stat(file).st_mode & 0o77, 0, file)
        self.assertNotIn(b"check file permission", read(log))

    def test_open_directory_is_named(self):
        data = tempfile.mkdtemp(dir=WORK)
        os.chmod(data, 0o775)
        self.assertRegex(Member(self, data=data).log(), f"check file permission.*{data}.*drwxrwxr-x")

    def test_login_at_3_4_writes_no_password(self):
        member = Member(self, "--compat=3.4")
        member.enable_auth(SECRET)
        token = member.call("auth/authenticate", name="root", password=SECRET)["token"]
        log = read(member.files("wal/*.wal")[0])
        self.assertTrue(token.split(".")[0].encode() in log)
        self.assertEqual(log.count(SECRET.encode()), 1)  # in the entry that adds the user, which has no field for a hash at 3.4


class Values(Case):
    def test_token_of_many_dots(self):
        member = Member(self, f"--auth-token=jwt,priv-key={WORK}/good.key,sign-method=ES256")
        member.enable_auth(SECRET)

        def refuse(token):
            self.assertEqual(ask(member.port, "/v3/kv/range", '{"key":"YQ=="}', {"Authorization": token}).status, 401)
        refuse("x" * 1_000_000)
        self.assert_grows_less(member, 8 * MIB, lambda: refuse("." * 1_000_000))

    def test_negative_cluster_size(self):
        registry = Member(self)
        registry.put("/_etcd/registry/new/_config/size", "-1")
        member = Member(self, "--discovery-token=new", f"--discovery-endpoints=http://127.0.0.1:{registry.port}", wait=False)
        self.assertEqual(member.process.wait(PATIENCE), 1)
        self.assertIn("size key is bad", member.log())
