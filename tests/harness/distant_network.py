"""Hosts with distance and narrow links between them. It needs /dev/net/tun, but no traffic control in the kernel."""
import collections
import contextlib
import ctypes
import fcntl
import heapq
import itertools
import multiprocessing
import os
import random
import select
import struct
import time
from pathlib import Path

from . import namespaces
from .namespaces import configure
from .programs import Unavailable

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
TCP, SYN, ACK = 6, 0x02, 0x10
# Packets and socket buffers are large, so that the router is cheap and TCP's slow start decides no result.
PACKET_BYTES, NARROW_PACKET_BYTES, SOCKET_BUFFERS = 65000, 4000, "4096 4194304 16777216"
LONGEST_QUEUE_SECONDS = 0.1  # A narrow link drops the packets that would wait longer.


class Impairment(ctypes.Structure):
    _fields_ = [("loss", ctypes.c_double), ("largest_packet", ctypes.c_int), ("open_port", ctypes.c_int)]

    def drops(self, packet):
        connects = self.open_port and packet[9] == TCP and packet[33] & (SYN | ACK) == SYN
        return (0 < self.largest_packet < len(packet) or (self.loss and random.random() < self.loss)
                or (connects and int.from_bytes(packet[22:24], "big") != self.open_port))


class DistantNetwork:
    """Hosts 0 to `count` - 1, each in its own network namespace. A router process delays their IP packets.

    The calling process is a further host, with the number `count`. Links have no delay until link() gives them one.
    """

    def __init__(self, lab, count):
        namespaces.require()
        self._lab, self._namespaces, self._devices = lab, [], []
        self._delays, self._rates = ([multiprocessing.RawArray("d", count + 1) for _ in range(count + 1)] for _ in range(2))
        self._impairments = [multiprocessing.RawArray(Impairment, count + 1) for _ in range(count + 1)]
        for _ in range(count):
            with namespaces.other_network():
                self._add_host()
        self._add_host()
        lab.fork(self._route)

    @staticmethod
    def address(host):
        return f"10.98.0.{host + 1}"

    def wrapper(self, host):
        """Returns the command prefix that runs a program on a host."""
        return ["nsenter", f"--net=/proc/{os.getpid()}/fd/{self._namespaces[host]}"]

    def on(self, host):
        """Returns a context in which this thread, and the programs that it starts, are on a host."""
        return namespaces.other_network(self._namespaces[host])

    def link(self, hosts, others, round_trip_ms, megabits=0):
        """Sets the round trip and the bandwidth between each of `hosts` and each of `others`. Call it before they connect."""
        for source, target in {*itertools.product(hosts, others), *itertools.product(others, hosts)}:
            self._delays[source][target], self._rates[source][target] = round_trip_ms / 2000, megabits * 1e6 / 8
            if megabits:
                with self.on(source):
                    configure(f"ip route replace {self.address(target)} dev wire mtu {NARROW_PACKET_BYTES} congctl reno")

    def impair(self, source, target, megabits=None, **faults):
        """Changes one direction of a link. The faults replace earlier ones, and drop packets silently.

        `loss` is a probability, `largest_packet` is in bytes, and `open_port` is the only TCP port that a firewall lets `source` connect to.
        """
        self._impairments[source][target] = Impairment(**faults)
        if megabits is not None:
            self._rates[source][target] = megabits * 1e6 / 8

    def _open(self, path, flags):
        descriptor = os.open(path, flags)
        self._lab.defer(os.close, descriptor)
        return descriptor

    def _add_host(self):
        address = self.address(len(self._devices))
        self._namespaces.append(self._open(namespaces.OWN_NETWORK, os.O_RDONLY))
        try:
            self._devices.append(self._open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK))
            fcntl.ioctl(self._devices[-1], TUNSETIFF, struct.pack("16sH", b"wire", IFF_TUN | IFF_NO_PI))
        except OSError as error:
            raise Unavailable(f"no TUN devices here: {error}") from error
        for command in ("link set lo up", f"address add {address}/32 dev wire", f"link set wire mtu {PACKET_BYTES} txqueuelen 10000 up",
                        "route add 10.98.0.0/24 dev wire congctl reno"):
            configure(f"ip {command}")
        for name in "tcp_rmem", "tcp_wmem":  # These settings belong to the namespace.
            Path("/proc/sys/net/ipv4", name).write_text(SOCKET_BUFFERS)

    def _receive(self, timeout):
        """Yields the source, the target and the bytes of the IPv4 packets that the hosts have sent to each other."""
        for device in select.select(self._devices, [], [], timeout)[0]:
            with contextlib.suppress(BlockingIOError):
                for _ in range(64):
                    packet = os.read(device, PACKET_BYTES)
                    if packet[0] >> 4 == 4 and 0 <= (target := packet[19] - 1) < len(self._devices):
                        yield self._devices.index(device), target, packet

    def _route(self):
        in_flight, order, busy_until = [], itertools.count(), collections.defaultdict(float)
        while True:
            for source, target, packet in self._receive(max(0, in_flight[0][0] - time.monotonic()) if in_flight else None):
                now, rate = time.monotonic(), self._rates[source][target]
                if busy_until[source, target] <= now + LONGEST_QUEUE_SECONDS and not self._impairments[source][target].drops(packet):
                    sent = busy_until[source, target] = max(busy_until[source, target], now) + (len(packet) / rate if rate else 0)
                    heapq.heappush(in_flight, (sent + self._delays[source][target], next(order), self._devices[target], packet))
            while in_flight and in_flight[0][0] <= time.monotonic():
                os.write(*heapq.heappop(in_flight)[2:])
