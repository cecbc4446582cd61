"""Archives in S3: a mock that misbehaves as real servers do, and real servers if they are installed."""
import functools
import os
import shutil
import ssl

import pytest

from e2e.backup import s3
from e2e.backup.archive import Archive, against_etcd, records, transact
from harness import BIN, Unavailable, http, run, wait_for


@against_etcd()
def test_an_unreliable_bucket(lab, member):
    mock = s3.Mock()
    front = s3.Front(mock, period=11, slowest=0.05)
    lab.defer(front.close)
    archive = Archive(lab, f"s3://{s3.BUCKET}/a b/ü+", front.env)
    for i in range(6):
        member.put(f"big/{i}", os.urandom(1 << 20))
    archiver = archive.follow(member)
    mock.stop()
    transact(member, {"a": "while the store was down"}, "big/0")
    archiver.wait_for_log("retrying")
    mock.start()
    wait_for(lambda: member.put("b", "1") and len(mock.objects) > mock.page, "a listing of two pages")
    assert len(archive.finish(archiver)["spans"]) == 1
    assert mock.joined and front.later_pages
    archive.command("diff", member.endpoint, "--touched", "--command-timeout=60s")
    assert "NoSuchBucket" in archive.snapctl("archive", "--to=s3://other", "--endpoints", member.endpoint, code=2).err
    archive.env["AWS_SECRET_ACCESS_KEY"] = "wrong"
    assert "SignatureDoesNotMatch" in archive.command("status", code=3).err


@pytest.mark.isolated  # A program that ignores the profile would contact Amazon.
def test_a_profile_and_a_ca_bundle_from_pipes(lab):
    ca, context = lab.certificates.ca("ca"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server = lab.certificates.issue("s3", ca)
    context.load_cert_chain(server.cert, server.key)
    front = s3.Front(s3.Mock(), tls=context)
    lab.defer(front.close)
    faults = ["lost"]  # The retry needs the CA for a second connection.
    front.fault = lambda *_: faults and faults.pop()
    profile = (f"[default]\nregion={s3.REGION}\naws_access_key_id={s3.KEY}\naws_secret_access_key={s3.SECRET}\nservices=own\n"
               f"[services own]\ns3 =\n  endpoint_url = https://127.0.0.1:{front.server_port}\n")
    line = f"AWS_CONFIG_FILE=/dev/stdin AWS_CA_BUNDLE=<(cat {ca.cert}) {BIN}/snapctl status s3://{s3.BUCKET}"
    assert "holds no backup archive" in run("bash", "-c", line, stdin=profile, code=3).err


def test_a_server_that_denies_access_to_missing_objects(member, bucket, bucket_archive):
    objects = bucket.backend.objects
    bucket.backend.rule = lambda method, key, *_: method == "GET" and key and key not in objects and s3.error(403, "AccessDenied")
    member.put("a", "1")
    bucket_archive.finish(bucket_archive.follow(member))
    assert bucket_archive.records() == records(member)


def test_a_server_that_ignores_ranges_and_conditions_and_needs_the_bucket_in_the_host_name(member, bucket, bucket_archive):
    archive, objects = bucket_archive, bucket.backend.objects

    def rule(method, key, headers, body):
        del headers["If-None-Match"]
        if not headers["Host"].startswith(s3.BUCKET):
            return s3.error(403, "PathStyleDomainForbidden")
        return method == "GET" and key in objects and (200, {}, objects[key])
    bucket.backend.rule = rule
    # libcurl resolves every name below localhost to the loopback address.
    archive.env |= {"AWS_ENDPOINT_URL": f"http://localhost:{bucket.server_port}", "SNAPCTL_S3_ADDRESSING_STYLE": "virtual"}
    for i in range(14):
        member.put(f"big/{i}", os.urandom(1 << 20))
    archivers = [archive.follow(member), archive.spawn([member])]
    for archiver in archivers:
        archiver.wait_for_log("does not honor conditional writes")
        archiver.stop()
    archive.command("diff", member.endpoint, "--command-timeout=60s")


def test_cold_objects_block_only_the_restores_that_need_them(member, bucket, bucket_archive):
    archive = bucket_archive
    first = member.put("a", "1")
    archiver = archive.follow(member)
    member.put("a", "2")
    newest = "etcd/" + archive.json_lines("base-backup")[0]["base"]
    archive.finish(archiver)
    bucket.backend.rule = lambda method, key, *_: method == "GET" and "" < key < newest and s3.error(403, "InvalidObjectState")
    assert archive.records() == records(member)
    assert archive.json_lines("status")[0]["coldObjects"] > 0
    assert "cold storage" in archive.command("get", "--rev", first, code=5).err
    archive.drill(member)
    archiver = archive.follow(member)
    assert len(archive.finish(archiver)["spans"]) == 1
    archive.command("prune", "--keep=1ms", "--keep-bases=1")
    assert min(bucket.backend.objects) == newest


def start_rclone(lab, program, port):
    (lab.dir / "s3").mkdir()
    lab.spawn(program, "serve", "s3", lab.dir / "s3", f"--addr=127.0.0.1:{port}", f"--auth-key={s3.KEY},{s3.SECRET}", env={"HOME": lab.dir})


def start_seaweedfs(lab, program, port):
    (lab.dir / "s3").mkdir()
    ports = [f"-{service}.port{grpc}={lab.port()}" for service in ("master", "volume", "filer") for grpc in ("", ".grpc")]
    lab.spawn(program, "server", f"-dir={lab.dir}/s3", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3", f"-s3.port={port}",
              f"-s3.port.grpc={lab.port()}", "-s3.port.iceberg=0", *ports, "-master.volumeSizeLimitMB=64", "-volume.max=32",
              "-master.telemetry=false", env={"HOME": lab.dir, "AWS_ACCESS_KEY_ID": s3.KEY, "AWS_SECRET_ACCESS_KEY": s3.SECRET}, cwd=lab.dir)


def start_minio(lab, program, port):
    lab.spawn(program, "server", "--quiet", f"--address=127.0.0.1:{port}", lab.dir / "s3",
              env={"MINIO_ROOT_USER": s3.KEY, "MINIO_ROOT_PASSWORD": s3.SECRET, "MINIO_SITE_REGION": s3.REGION, "HOME": lab.dir,
                   "MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CALLHOME_ENABLE": "off"})


def put(port, path, body=b""):
    """Creates a bucket or an object, and returns whether that succeeded."""
    url = f"http://127.0.0.1:{port}/{path}"
    return http(url, body, "PUT", s3.signed_headers("PUT", url, body)).status == 200


SERVERS = {"rclone": start_rclone, "weed": start_seaweedfs, "minio": start_minio}


@pytest.mark.long
@pytest.mark.parametrize("name", SERVERS)
def test_a_real_server(lab, member, name):
    if not (program := shutil.which(name)):
        raise Unavailable(f"no S3 server {name} in PATH")
    port = lab.port()
    SERVERS[name](lab, program, port)
    wait_for(lambda: put(port, s3.BUCKET), "the bucket to be created")
    for number in range(1010):  # Each listing of the top level then has two pages.
        wait_for(functools.partial(put, port, f"{s3.BUCKET}/etcd/other-{number}", b"x"), "the bucket to accept an object")
    archive = Archive(lab, f"s3://{s3.BUCKET}/etcd", s3.environment(port))
    encrypt, decrypt = archive.keygen()
    for i in range(12):
        member.put(f"big/{i}", os.urandom(1 << 20))
    writer = archive.follow(member, *encrypt, every="300ms")
    standby = archive.spawn([member], *encrypt, every="300ms")
    standby.wait_for_log("standing by|following")
    moment, earlier = archive.caught_up()["time"], records(member)
    writer.kill()
    member.put("a", "after the takeover")
    archive.caught_up(standby)
    assert archive.records("--at", moment, *decrypt) == earlier
    archive.command("base-backup")
    archive.caught_up()
    archive.finish(standby)
    assert archive.json_lines("prune", "--keep=1ms", "--keep-bases=1")[0]["bases"] >= 1
    archive.command("status", "--max-age=10m")
    archive.command("verify")
    archive.drill(member, *decrypt)
    keys = records(member)
    assert records(archive.replace(member, archive.address, *decrypt)) == keys
    print(f"{name}: conditional writes are {'ignored' if 'conditional writes' in writer.log else 'honored'}")
