"""S3 on 127.0.0.1: a small mock, MinIO, and a front that makes either unreliable."""
import hashlib
import hmac
import http.client
import http.server
import random
import re
import subprocess
import threading
import time
import urllib.parse

import rig

KEY, SECRET, REGION, BUCKET = "tester", "only/for+tests", "test-1", "backups"


def refusal(status, code):
    return status, {}, f"<Error><Code>{code}</Code><Message>as the test wants</Message></Error>".encode()


def is_signed(method, url, headers, body):
    """Signature Version 4, computed from the decoded request as a server does."""
    given = re.fullmatch(rf"AWS4-HMAC-SHA256 Credential={KEY}/(\d+/{REGION}/s3/aws4_request), *SignedHeaders=(\S+), *Signature=(\w+)",
                         headers.get("Authorization", ""))
    digest = hashlib.sha256(body).hexdigest()
    if not given or headers.get_all("x-amz-content-sha256") != [digest]:
        return False
    scope, names, signature = given.groups()
    query = urllib.parse.urlencode(sorted(urllib.parse.parse_qsl(url.query, True)), quote_via=urllib.parse.quote)
    lines = [f"{name}:{headers[name]}" for name in sorted(names.split(";"))]
    request = "\n".join([method, urllib.parse.quote(urllib.parse.unquote(url.path)), query, *lines, "", names, digest])
    key = f"AWS4{SECRET}".encode()
    for part in [*scope.split("/"), "\n".join(["AWS4-HMAC-SHA256", headers["x-amz-date"], scope, hashlib.sha256(request.encode()).hexdigest()])]:
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex() == signature


class Mock:
    def __init__(self, page=5):
        self.page, self.objects, self.parts, self.joined, self.up, self.lock = page, {}, {}, 0, True, threading.Lock()

    def start(self):
        self.up = True

    def stop(self):
        self.up = False

    def answer(self, method, target, headers, body):
        if not self.up:
            raise ConnectionError
        url = urllib.parse.urlsplit(target)
        if not is_signed(method, url, headers, body):
            return refusal(403, "SignatureDoesNotMatch")
        _, bucket, key = urllib.parse.unquote(url.path).split("/", 2)
        if bucket != BUCKET:
            return refusal(404, "NoSuchBucket")
        query = dict(urllib.parse.parse_qsl(url.query, True))
        with self.lock:
            if headers["If-None-Match"] and key in self.objects:
                return refusal(412, "PreconditionFailed")
            if not key:
                return self.listing(query["prefix"], query.get("continuation-token", ""))
            return self.in_parts(method, key, query, body) if query else self.whole(method, key, headers, body)

    def whole(self, method, key, headers, body):
        if method == "PUT":
            self.objects[key] = body
            return 200, {}, b""
        if method == "DELETE":
            self.objects.pop(key, None)
            return 204, {}, b""
        if key not in self.objects:
            return refusal(404, "NoSuchKey")
        first, last = map(int, re.findall(r"\d+", headers["Range"]))
        return (206, {}, self.objects[key][first:last + 1]) if first < len(self.objects[key]) else refusal(416, "InvalidRange")

    def in_parts(self, method, key, query, body):
        if "uploads" in query:
            return 200, {}, b"<InitiateMultipartUploadResult><UploadId>a+b/c=</UploadId></InitiateMultipartUploadResult>"
        if method == "PUT":
            tag = hashlib.sha256(body).hexdigest()
            self.parts[query["partNumber"], tag] = body
            return 200, {"ETag": f'"{tag}"'}, b""
        if method == "POST":
            self.objects[key] = b"".join(self.parts[part] for part in re.findall(r'<PartNumber>(\d+)</PartNumber><ETag>"(\w+)"', body.decode()))
            self.joined += 1
        return 200, {}, b"<CompleteMultipartUploadResult/>"

    def listing(self, prefix, after):
        names = {prefix + "".join(key[len(prefix):].partition("/")[:2]) for key in self.objects if key.startswith(prefix)}
        names = sorted(name for name in names if name > after)
        text = "".join(f"<CommonPrefixes><Prefix>{name}</Prefix></CommonPrefixes>" if name.endswith("/") else f"<Contents><Key>{name}</Key></Contents>"
                       for name in names[:self.page])
        if len(names) > self.page:
            text += f"<IsTruncated>true</IsTruncated><NextContinuationToken>{names[self.page - 1]}</NextContinuationToken>"
        return 200, {}, f"<ListBucketResult>{text}</ListBucketResult>".encode()


class Minio(rig.Process):
    """With so many other objects before the archive's that each listing of `prefix` takes two pages."""

    def __init__(self, program, folder, prefix):
        self.port = rig.free_port()
        super().__init__([program, "server", "--quiet", "--address", f"127.0.0.1:{self.port}", f"{folder}/minio"], f"{folder}/minio.log",
                         {"MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_SITE_REGION": REGION, "HOME": folder,
                          "MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CALLHOME_ENABLE": "off"})
        self.start()
        rig.soon(lambda: self.put_empty(BUCKET) or time.sleep(0.5), "MinIO makes a bucket")
        assert self.put_empty(f"{BUCKET}/{prefix}/other-[1-1010]")

    def put_empty(self, path):
        command = ["curl", "-sf", "-X", "PUT", "-d", "", "--aws-sigv4", f"aws:amz:{REGION}:s3", "-u", f"{KEY}:{SECRET}",
                   "-H", f"x-amz-content-sha256: {hashlib.sha256().hexdigest()}", f"http://127.0.0.1:{self.port}/{path}"]
        return subprocess.run(command, env=rig.ENV, check=False).returncode == 0

    def answer(self, method, target, headers, body):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        try:
            connection.request(method, target, body, dict(headers))
            answer = connection.getresponse()
            return answer.status, {"ETag": answer.getheader("ETag", "")}, answer.read()
        finally:
            connection.close()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        fault = self.server.fault(self.command, self.path)
        if fault == "slow":
            time.sleep(random.uniform(0, self.server.slowest))
        status, headers, answer = refusal(503, "SlowDown") if fault == "busy" else self.server.behind.answer(self.command, self.path, self.headers, body)
        self.close_connection = fault in ("lost", "cut")
        if fault == "lost":
            return
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(answer)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(answer[:len(answer) // 2] if fault == "cut" else answer)

    do_GET = do_PUT = do_POST = do_DELETE = serve

    def log_message(self, *_):
        pass


class Front(http.server.ThreadingHTTPServer):
    """Spoils every `period`th request, but never the same one twice in a row: a reader always gets through."""
    request_queue_size = 64

    def __init__(self, behind, period, slowest, port=0, tls=None):
        super().__init__(("127.0.0.1", port), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.behind, self.period, self.slowest, self.requests, self.later_pages, self.spoiled = behind, period, slowest, 0, 0, set()
        self.env = {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{self.server_port}", "AWS_REGION": REGION, "AWS_ACCESS_KEY_ID": KEY,
                    "AWS_SECRET_ACCESS_KEY": SECRET}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def fault(self, method, target):
        self.requests += 1
        self.later_pages += "continuation-token" in target
        if self.requests % self.period or (method, target) in self.spoiled:
            self.spoiled.discard((method, target))
            return None
        self.spoiled.add((method, target))
        return ("slow", "busy", "lost", "cut")[self.requests // self.period % 4]

    def handle_error(self, *_):
        """Clients are killed, and so is the server behind: the connection just closes."""
