"""Encodes protobuf field by field, including messages that no client would send."""


def varint(number):
    out = bytearray()
    while number > 127:
        out.append(number & 127 | 128)
        number >>= 7
    return bytes(out) + bytes([number])


def number(field, value):
    return varint(field << 3) + varint(value)


def part(field, content):
    """Encodes a field that holds a string, bytes or another message."""
    return varint(field << 3 | 2) + varint(len(content)) + content
