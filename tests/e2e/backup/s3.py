"""An S3 mock on 127.0.0.1, and an HTTP front end that injects faults."""
import base64
import hashlib
import hmac
import http.server
import random
import re
import threading
import time
import urllib.parse

KEY, SECRET, REGION, BUCKET = "tester", "only/for+tests", "test-1", "backups"


def environment(port):
    return {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{port}", "AWS_REGION": REGION, "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET}


def error(status, code):
    return status, {}, f"<Error><Code>{code}</Code><Message>injected by the test</Message></Error>".encode()


def signature_of(method, url, headers, scope, names):
    """Computes Signature Version 4 from the decoded request, as a server does."""
    query = urllib.parse.urlencode(sorted(urllib.parse.parse_qsl(url.query, True)), quote_via=urllib.parse.quote)
    lines = [f"{name}:{headers[name]}" for name in sorted(names.split(";"))]
    request = "\n".join([method, urllib.parse.quote(urllib.parse.unquote(url.path)), query, *lines, "", names, headers["x-amz-content-sha256"]])
    key = f"AWS4{SECRET}".encode()
    for part in [*scope.split("/"), "\n".join(["AWS4-HMAC-SHA256", headers["x-amz-date"], scope, hashlib.sha256(request.encode()).hexdigest()])]:
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex()


def is_signed(method, url, headers, body):
    given = re.fullmatch(rf"AWS4-HMAC-SHA256 Credential={KEY}/(\d+/{REGION}/s3/aws4_request), *SignedHeaders=(\S+), *Signature=(\w+)",
                         headers.get("Authorization", ""))
    if not given or headers.get_all("x-amz-content-sha256") != [hashlib.sha256(body).hexdigest()]:
        return False
    return signature_of(method, url, headers, given[1], given[2]) == given[3]


def signed_headers(method, url, body):
    """Returns the headers for a request that a test sends to a real server."""
    url, now = urllib.parse.urlsplit(url), time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    headers = {"host": url.netloc, "x-amz-content-sha256": hashlib.sha256(body).hexdigest(), "x-amz-date": now}
    scope, names = f"{now[:8]}/{REGION}/s3/aws4_request", ";".join(headers)
    signature = signature_of(method, url, headers, scope, names)
    return headers | {"Authorization": f"AWS4-HMAC-SHA256 Credential={KEY}/{scope}, SignedHeaders={names}, Signature={signature}"}


class Mock:
    """One bucket. Like a bucket with Object Lock, it rejects uploads without a checksum."""

    def __init__(self, page=5):
        self.page, self.objects, self.parts, self.joined, self.up, self.lock = page, {}, {}, 0, True, threading.Lock()
        self.rule = lambda method, key, headers, body: None  # A test's rule can change the headers, or return a response.

    def start(self):
        self.up = True

    def stop(self):
        self.up = False

    def respond(self, method, target, headers, body):
        if not self.up:
            raise ConnectionError
        url = urllib.parse.urlsplit(target)
        if not is_signed(method, url, headers, body):
            return error(403, "SignatureDoesNotMatch")
        by_host = headers["Host"].startswith(f"{BUCKET}.")
        _, bucket, key = (f"/{BUCKET}" * by_host + urllib.parse.unquote(url.path)).split("/", 2)
        if bucket != BUCKET:
            return error(404, "NoSuchBucket")
        query = dict(urllib.parse.parse_qsl(url.query, True))
        if method == "PUT" and headers["Content-MD5"] != base64.b64encode(hashlib.md5(body).digest()).decode():
            return error(400, "InvalidDigest")
        with self.lock:
            if response := self.rule(method, key, headers, body):
                return response
            if headers["If-None-Match"] and key in self.objects:
                return error(412, "PreconditionFailed")
            if not key:
                return self.listing(query["prefix"], query.get("continuation-token", query.get("start-after", "")))
            return self.multipart(method, key, query, body) if query else self.single(method, key, headers, body)

    def single(self, method, key, headers, body):
        if method == "PUT":
            self.objects[key] = body
            return 200, {"ETag": '"1"'}, b""
        if method == "DELETE":
            self.objects.pop(key, None)
            return 204, {}, b""
        if key not in self.objects:
            return error(404, "NoSuchKey")
        first, last = map(int, re.findall(r"\d+", headers["Range"]))
        return (206, {}, self.objects[key][first:last + 1]) if first < len(self.objects[key]) else error(416, "InvalidRange")

    def multipart(self, method, key, query, body):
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
        forms = "<Contents><Key>{}</Key></Contents>", "<CommonPrefixes><Prefix>{}</Prefix></CommonPrefixes>"
        text = "".join(forms[name.endswith("/")].format(name) for name in names[:self.page])
        if len(names) > self.page:
            text += f"<IsTruncated>true</IsTruncated><NextContinuationToken>{names[self.page - 1]}</NextContinuationToken>"
        return 200, {}, f"<ListBucketResult>{text}</ListBucketResult>".encode()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        fault = self.server.fault(self.command, self.path)
        if fault == "slow":
            time.sleep(random.uniform(0, self.server.slowest))
        request = self.command, self.path, self.headers, body
        status, headers, response = error(503, "SlowDown") if fault == "busy" else self.server.backend.respond(*request)
        self.close_connection = fault in ("lost", "cut")
        if fault == "lost":
            return
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(response)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(response[:len(response) // 2] if fault == "cut" else response)

    do_GET = do_PUT = do_POST = do_DELETE = serve

    def log_message(self, *_):
        pass


class Front(http.server.ThreadingHTTPServer):
    """Disturbs every `period`th request, but never the same request twice in a row, so that a retry always succeeds."""
    request_queue_size = 64

    def __init__(self, backend, period=0, slowest=0, port=0, tls=None):
        super().__init__(("127.0.0.1", port), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.backend, self.period, self.slowest, self.requests, self.later_pages, self.disturbed = backend, period, slowest, 0, 0, set()
        self.env = environment(self.server_port)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def close(self):
        self.shutdown()
        self.server_close()

    def fault(self, method, target):
        self.requests += 1
        self.later_pages += "continuation-token" in target
        if not self.period or self.requests % self.period or (method, target) in self.disturbed:
            self.disturbed.discard((method, target))
            return None
        self.disturbed.add((method, target))
        return ("slow", "busy", "lost", "cut")[self.requests // self.period % 4]

    def handle_error(self, *_):
        """Ignores broken connections, because tests kill both clients and servers."""
