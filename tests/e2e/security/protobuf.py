"""Encodes protobuf field by field, including messages that no client would send."""
from collections import defaultdict
from itertools import count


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


def parse(encoded):
    """Returns the list of values of each field number. The message may hold only varints and byte strings."""
    found, position = defaultdict(list), 0

    def read_varint():
        nonlocal position
        value = 0
        for shift in count(0, 7):
            value, position = value | (encoded[position] & 127) << shift, position + 1
            if encoded[position - 1] < 128:
                break
        return value

    while position < len(encoded):
        tag, value = read_varint(), read_varint()
        if tag & 7 == 2:
            value, position = encoded[position:position + value], position + value
        found[tag >> 3].append(value)
    return found
