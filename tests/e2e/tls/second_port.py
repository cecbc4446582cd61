"""A member that serves TLS on a second client port. The harness keeps using the plain one."""
from harness import NoResponse, http


def serve_tls(lab, member, certificate, ca_file):
    """Adds the port to the member's flags, requires client certificates on it, and returns its URL."""
    url = f"https://127.0.0.1:{lab.port()}"
    member.flags += [f"--listen-client-urls={member.client_url},{url}", *certificate.flags(), f"--trusted-ca-file={ca_file}", "--client-cert-auth"]
    return url


def status(url, context):
    """Returns the HTTP status, or None if the server rejects the connection."""
    try:
        return http(url, tls=context).status
    except NoResponse:
        return None
