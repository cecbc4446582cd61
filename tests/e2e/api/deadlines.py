"""Streams of the JSON gateway that end because their deadline passes."""
from harness.transcripts import Call, mask

# etcd reports the deadline in one of three ways, depending on whether its gateway or its server notices first. Truss uses one.
ETCD_MASKS = [(r'stream terminated by [^"]*', "context deadline exceeded"), (r".*deadline exceeded.*", lambda line: mask(line[0], [
    (r'"grpc_code":\d+', '"grpc_code":4'), (r'"http_code":\d+', '"http_code":504'), (r'"http_status":"[^"]*"', '"http_status":"Gateway Timeout"')]))]


def until_deadline(session, path, body):
    output = Call(session.member, path, body, {"Grpc-Timeout": "3S"}).finish()
    return output if session.member.kind.is_truss else mask(output, ETCD_MASKS)
