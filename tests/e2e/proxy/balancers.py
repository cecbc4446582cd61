"""Starts Debian's HAProxy or nginx in front of members, with their default buffers and windows."""
from harness import SOURCE, Unavailable, is_listening, wait_for

ROOT = SOURCE / "build/oracle/balancers/root"


def start_haproxy(lab, backend, grpc=True, server_options=""):
    """Returns the port. It serves HTTP/2 without TLS, or HTTP/1 if `grpc` is false. Clients share the connections to the backend.

    `backend` is a port on 127.0.0.1, or a list of members, which HAProxy then checks and uses in turn.
    """
    port, protocol = lab.port(), "proto h2" if grpc else ""
    if isinstance(backend, int):
        servers = f"server member 127.0.0.1:{backend} {protocol}"
    else:
        servers = "option httpchk GET /health\n" + "\n".join(
            f"server {member.name} {member.endpoint} {protocol} check check-proto h1 inter 1s on-marked-down shutdown-sessions" for member in backend)
    config = lab.write(f"haproxy-{port}.cfg", f"""
        global
            maxconn 200
            nbthread 1
        listen etcd
            mode http
            retries 0
            http-reuse always
            timeout connect 1m
            timeout client 1h
            timeout server 1h
            bind 127.0.0.1:{port} {protocol}
            default-server {server_options}
            {servers}\n""")
    return _start(lab, port, "haproxy", "-db", "-f", config)


def start_nginx(lab, backend, grpc=True, host="127.0.0.1"):
    """Returns the port. It serves HTTP/2 without TLS, or HTTP/1 if `grpc` is false."""
    port = lab.port()
    paths = "".join(f"{kind}_temp_path {lab.dir}/nginx-{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    forward = "grpc_pass grpc://member;" if grpc else "proxy_pass http://member; proxy_http_version 1.1; proxy_buffering off;"
    config = lab.write(f"nginx-{port}.conf", f"""
        daemon off;
        master_process off;
        pid {lab.dir}/nginx-{port}.pid;
        error_log stderr;
        events {{}}
        http {{
            {paths}
            access_log off;
            client_max_body_size 0;
            upstream member {{ server {host}:{backend}; keepalive 8; }}
            server {{ listen 127.0.0.1:{port} {"http2" if grpc else ""}; location / {{ {forward} }} }}
        }}""")
    return _start(lab, port, "nginx", "-e", "stderr", "-c", config)


def _start(lab, port, name, *arguments):
    program = ROOT / "usr/sbin" / name
    if not program.exists():
        raise Unavailable(f"{name} is not unpacked in {ROOT}")
    process = lab.spawn(program, *arguments, env={"LD_LIBRARY_PATH": ":".join(map(str, ROOT.glob("usr/lib/*-linux-gnu")))})
    wait_for(lambda: not process.running or is_listening(port), name)
    assert process.running, process.log
    return port
