"""An HTTP client, and the encoding of etcd's JSON gateway."""
import base64
import dataclasses
import json
from http.client import HTTPConnection, HTTPException, HTTPMessage, HTTPSConnection
from urllib.parse import urlsplit

from .polling import Transient


class NoResponse(Transient):
    """The connection was refused, was closed or timed out."""


class GatewayError(Transient):
    """The JSON gateway returned an error. str() gives etcd's error text."""

    def __init__(self, response):
        self.response = response
        try:
            super().__init__(response.json["message"])
        except (ValueError, KeyError):
            super().__init__(f"{response.status} {response.text}")


@dataclasses.dataclass
class Response:
    status: int
    headers: HTTPMessage = dataclasses.field(repr=False)
    body: bytes

    @property
    def text(self):
        return self.body.decode(errors="replace")

    @property
    def json(self):
        return json.loads(self.body)


def b64(data):
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def unb64(text):
    return base64.b64decode(text).decode(errors="surrogateescape")


def http(url, body=None, method=None, headers=None, tls=None, timeout=60):
    """Sends one request: a GET, or a POST if there is a body. A dict is sent as JSON, with its bytes values in base64.

    `tls` is the ssl.SSLContext for an https URL. Raises NoResponse if no response arrives.
    """
    parts = urlsplit(url)
    if isinstance(body, dict):
        body = json.dumps(body, default=b64)
    if parts.scheme == "https":
        connection = HTTPSConnection(parts.netloc, timeout=timeout, context=tls)
    else:
        connection = HTTPConnection(parts.netloc, timeout=timeout)
    try:
        target = url.partition(parts.netloc)[2] or "/"
        connection.request(method or ("GET" if body is None else "POST"), target, body.encode() if isinstance(body, str) else body, headers or {})
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read())
    except (OSError, HTTPException) as error:
        raise NoResponse(f"no response from {url}: {error}") from error
    finally:
        connection.close()
