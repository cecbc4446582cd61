"""Starts Truss and etcd processes for the end-to-end tests and the benchmarks. See README.md."""
from .certificates import Certificate, Certificates, ClientTls, MutualTls
from .clients import GatewayError, NoResponse, Response, b64, http, unb64
from .cluster import Cluster
from .commands import Result, boltctl, etcdctl, peerbench, run, snapctl, walctl
from .lab import Lab
from .member import Member
from .polling import TIMEOUT, Transient, wait_for
from .ports import is_listening
from .process import Process
from .programs import BIN, ETCD, SOURCE, TRUSS, Kind, Unavailable, artifact, etcd, etcd_program, go_program, go_tool, truss

__all__ = [
    "BIN", "ETCD", "SOURCE", "TIMEOUT", "TRUSS", "Certificate", "Certificates", "ClientTls", "Cluster", "GatewayError", "Kind", "Lab", "Member",
    "MutualTls", "NoResponse", "Process", "Response", "Result", "Transient", "Unavailable", "artifact", "b64", "boltctl", "etcd", "etcdctl",
    "go_program", "etcd_program", "go_tool", "http", "is_listening", "peerbench", "run", "snapctl", "truss", "unb64", "wait_for", "walctl",
]
