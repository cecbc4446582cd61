"""A gRPC client for asyncio. Many tasks can share one connection, and each call can be read at its own rate."""
import asyncio
import functools
import struct

from e2e.security import http2
from e2e.security.http2 import ACK, DATA, END_HEADERS, END_STREAM, HEADERS, PING, RST_STREAM, SETTINGS, WINDOW_UPDATE, frame, message
from e2e.security.protobuf import parse

FIRST_WINDOW, WIDE_WINDOW = 65535, 1 << 30
CANCEL = struct.pack(">I", 8)


class CallFailed(Exception):
    pass


class Call:
    """With `discards`, the call only counts the bytes of its responses."""

    def __init__(self, link, stream, discards):
        self.link, self.stream, self.discards = link, stream, discards
        self.received, self.sent, self.is_wide, self.was_reset = 0, 0, False, False
        self.partial, self.messages, self.begun, self.ended = bytearray(), asyncio.Queue(), asyncio.Event(), asyncio.Event()

    def allow(self, size):
        if not self.ended.is_set():
            self.link.allow(size, self.stream)

    def widen(self):
        if not self.is_wide:
            self.is_wide = True
            self.allow(WIDE_WINDOW)

    def cancel(self):
        self.link.write(frame(RST_STREAM, 0, self.stream, CANCEL))
        self.end(was_reset=True)

    async def send(self, *requests, end=False):
        return await self.send_bytes(b"".join(map(message, requests)), end)

    async def send_bytes(self, content, end=False):
        link, rest = self.link, memoryview(content)
        while rest and not self.ended.is_set():
            size = min(len(rest), link.window, link.stream_window - self.sent)
            if size <= 0:
                link.changed.clear()
                await link.changed.wait()
                continue
            link.write(http2.data(self.stream, rest[:size]) + frame(DATA, END_STREAM, self.stream) * (end and size == len(rest)))
            link.window, self.sent, rest = link.window - size, self.sent + size, rest[size:]
        return self

    async def next(self):
        response = await self.messages.get()
        if response is None:
            raise CallFailed(f"the call was {'reset' if self.was_reset else 'rejected'} after {self.received} bytes")
        return parse(response)

    async def finish(self):
        """Waits for the end of the call, and returns the size of its responses."""
        await self.ended.wait()
        if self.was_reset or not self.received:
            await self.next()
        return self.received

    def take(self, content):
        self.received += len(content)
        self.begun.set()
        self.partial += b"" if self.discards else content
        while len(self.partial) >= (end := 5 + int.from_bytes(self.partial[1:5], "big")):
            self.messages.put_nowait(bytes(self.partial[5:end]))
            del self.partial[:end]

    def end(self, was_reset):
        if self.link.calls.pop(self.stream, None):
            self.was_reset = was_reset
            self.messages.put_nowait(None)
            for event in self.begun, self.ended, self.link.changed:
                event.set()


class Link(asyncio.Protocol):
    """One connection. If it `is_narrow`, the test must open the connection's window with allow()."""

    def __init__(self, is_narrow):
        self.is_narrow, self.calls, self.stream, self.input = is_narrow, {}, -1, bytearray()
        self.window, self.stream_window, self.changed, self.unreported = FIRST_WINDOW, FIRST_WINDOW, asyncio.Event(), 0

    def write(self, content):
        if not self.transport.is_closing():
            self.transport.write(content)

    def allow(self, size, stream=0):
        self.write(frame(WINDOW_UPDATE, 0, stream, struct.pack(">I", size)))

    def open(self, path, is_slow=False, discards=False):
        """Opens a call. If it `is_slow`, the test must open its window with Call.allow() or Call.widen()."""
        self.stream += 2
        call = self.calls[self.stream] = Call(self, self.stream, discards)
        self.write(frame(HEADERS, END_HEADERS, self.stream, http2.fields(path)))
        if not is_slow:
            call.widen()
        if self.transport.is_closing():
            call.end(was_reset=True)
        return call

    async def call(self, path, request):
        return await (await self.open(path).send(request, end=True)).next()

    def connection_made(self, transport):
        self.transport = transport
        self.write(http2.PREFACE + frame(SETTINGS, 0, 0))
        if not self.is_narrow:
            self.allow(WIDE_WINDOW)

    def connection_lost(self, error):
        for call in list(self.calls.values()):
            call.end(was_reset=True)

    def data_received(self, content):
        self.input += content
        at = 0
        while len(self.input) >= (end := at + 9 + int.from_bytes(self.input[at:at + 3], "big")):
            self._handle(*struct.unpack_from(">BBI", self.input, at + 3), self.input[at + 9:end])
            at = end
        del self.input[:at]
        if self.unreported > WIDE_WINDOW // 2 and not self.is_narrow:
            self.allow(self.unreported)
            self.unreported = 0

    def _handle(self, kind, flags, stream, content):
        call = self.calls.get(stream)
        if kind == DATA:
            self.unreported += len(content)
            if call:
                call.take(content)
        elif kind == WINDOW_UPDATE:
            if call:
                call.sent -= int.from_bytes(content, "big")
            elif stream == 0:
                self.window += int.from_bytes(content, "big")
            self.changed.set()
        elif kind == SETTINGS and not flags & ACK:
            self.stream_window = dict(struct.iter_unpack(">HI", content)).get(http2.INITIAL_WINDOW_SIZE, self.stream_window)
            self.write(frame(SETTINGS, ACK, 0))
            self.changed.set()
        elif kind == PING and not flags & ACK:
            self.write(frame(PING, ACK, 0, content))
        elif call and (kind == RST_STREAM or (kind == HEADERS and flags & END_STREAM)):
            call.end(was_reset=kind == RST_STREAM)


@functools.lru_cache(maxsize=1)
def tls_context(member):
    """Loading the key costs more than a handshake, so the connections share one context."""
    context = member.client_tls.context
    context.set_alpn_protocols(["h2"])
    return context


async def dial(member, host="127.0.0.1", is_narrow=False):
    """Connects from the loopback address `host`."""
    context = member.client_tls and tls_context(member)
    loop = asyncio.get_running_loop()
    _, link = await loop.create_connection(lambda: Link(is_narrow), member.host, member.client_port, ssl=context, local_addr=(host, 0))
    return link
