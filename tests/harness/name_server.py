#!/usr/bin/env python3
"""A DNS server on 127.0.0.1:53, for tests that have their own network namespace.

Call start(), or run `name_server.py NAME:PORT,PORT... ...`. Each NAME has an SRV record for each of its ports, with the target
m<PORT>.example.test. Every name of the form m*.example.test resolves to 127.0.0.1, and other names do not exist.
A query for a name that contains "dead" is printed and never answered.
"""
import socket
import struct
import sys

SRV, A = 33, 1


def start(lab, services=None):
    """Returns the server's process. `services` maps SRV names to ports. The caller mounts an /etc/resolv.conf that names 127.0.0.1."""
    server = lab.spawn(sys.executable, __file__, *(f"{name}:{','.join(map(str, ports))}" for name, ports in (services or {}).items()))
    server.wait_for_log("ready")
    return server


def encode(name):
    return b"".join(bytes([len(p)]) + p.encode() for p in name.split(".") if p) + b"\0"


def question(packet):
    at, parts = 12, []
    while packet[at]:
        parts.append(packet[at + 1 : at + 1 + packet[at]].decode())
        at += packet[at] + 1
    return ".".join(parts).lower(), struct.unpack(">H", packet[at + 1 : at + 3])[0], packet[12 : at + 5]


def record(kind, data):
    return b"\xc0\x0c" + struct.pack(">HHIH", kind, 1, 60, len(data)) + data


def answer(packet, services):
    name, kind, asked = question(packet)
    found = []
    if kind == SRV and name in services:
        found = [record(SRV, struct.pack(">HHH", 0, 0, port) + encode(f"m{port}.example.test")) for port in services[name]]
    elif kind == A and name.startswith("m") and name.endswith(".example.test"):
        found = [record(A, bytes([127, 0, 0, 1]))]
    known = bool(found) or (name.startswith("m") and name.endswith(".example.test"))
    flags = 0x8580 if known else 0x8583
    return packet[:2] + struct.pack(">HHHHH", flags, 1, len(found), 0, 0) + asked + b"".join(found)


def main():
    services = {}
    for word in sys.argv[1:]:
        name, ports = word.split(":")
        services[name] = [int(p) for p in ports.split(",")]
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind(("127.0.0.1", 53))
    print("ready", flush=True)
    while True:
        packet, client = server.recvfrom(4096)
        name = question(packet)[0]
        if "dead" in name:
            print(name, flush=True)
        else:
            server.sendto(answer(packet, services), client)


if __name__ == "__main__":
    main()
