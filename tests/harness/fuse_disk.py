"""The FUSE server behind FaultyDisk: fuse_disk.py BACKING_DIRECTORY MOUNT_POINT.

Each line of JSON on standard input replaces the current faults, and is confirmed by a line on standard output.
The structures are those of <linux/fuse.h>, protocol version 7.31.
"""
import ctypes
import errno
import heapq
import json
import os
import select
import stat
import struct
import sys
import time

PAGE, MAX_WRITE = 4096, 1 << 17
OPERATIONS = {1: "lookup", 2: "forget", 3: "getattr", 4: "setattr", 9: "mkdir", 10: "unlink", 11: "rmdir", 12: "rename", 14: "open",
              15: "read", 16: "write", 17: "statfs", 18: "release", 20: "fsync", 26: "init", 27: "open", 28: "readdir", 29: "release",
              30: "fsync", 35: "create", 36: "forget", 42: "forget", 43: "fallocate"}
OPENED = bytes(16)


def mount(path, root_mode):
    """Mounts a FUSE file system whose root has this type and mode, and returns the descriptor on which its requests arrive."""
    device = os.open("/dev/fuse", os.O_RDWR)
    if ctypes.CDLL(None).mount(b"truss", os.fsencode(path), b"fuse", 0, f"fd={device},rootmode={root_mode:o},user_id=0,group_id=0".encode()):
        raise OSError("cannot mount a FUSE file system")
    return device


def reply(device, request_id, body=b"", error=0):
    try:
        os.writev(device, [struct.pack("<IiQ", 16 + len(body), -error, request_id), body])
    except FileNotFoundError:  # The caller has been killed.
        pass


def name_at(body, offset=0):
    return body[offset:].split(b"\0")[0]


class Disk:
    """Each operation takes a node and the request body. It returns the reply body, or None if no reply is due now."""

    def __init__(self, device, backing):
        self.device, self.files = device, {1: os.open(backing, os.O_RDONLY)}
        self.faults, self.delayed, self.request_id = {}, [], 0

    def serve(self):
        while True:
            timeout = max(0, self.delayed[0][0] - time.monotonic()) if self.delayed else None
            ready = select.select([self.device, 0], [], [], timeout)[0]
            if 0 in ready:
                if not (line := os.read(0, PAGE)):
                    return
                self.faults = json.loads(line)
                print("set", flush=True)
            while self.delayed and (self.delayed[0][0] <= time.monotonic() or "delay" not in self.faults):
                self.reply(heapq.heappop(self.delayed)[1])
            if self.device in ready:
                self.handle_request()

    def handle_request(self):
        try:
            request = os.read(self.device, MAX_WRITE + PAGE)
        except FileNotFoundError:  # The request was interrupted.
            return
        _, operation, self.request_id, node = struct.unpack_from("<IIQQ", request)
        try:
            if operation not in OPERATIONS:
                raise OSError(errno.ENOSYS, "")
            if (body := getattr(self, OPERATIONS[operation])(node, request[40:])) is not None:
                self.reply(self.request_id, body)
        except OSError as error:
            self.reply(self.request_id, error=error.errno)

    def reply(self, request_id, body=b"", error=0):
        reply(self.device, request_id, body, error)

    def fault(self, name, node):
        """Returns the value of a fault if it applies to this file, or None."""
        if name in self.faults and os.readlink(f"/proc/self/fd/{self.files[node]}").endswith(self.faults["suffix"]):
            return self.faults[name]
        return None

    def attributes(self, node):
        s = os.fstat(self.files[node])
        return struct.pack("<6Q10I", node, s.st_size, s.st_blocks, 0, 0, 0, 0, 0, 0, s.st_mode, s.st_nlink, 0, 0, 0, PAGE, 0)

    def init(self, node, body):
        return struct.pack("<4I2H2I2H8I", 7, 31, MAX_WRITE, 1 << 5, 16, 12, MAX_WRITE, 1, 0, 0, *[0] * 8)

    def lookup(self, parent, body):
        found = os.stat(name_at(body), dir_fd=self.files[parent])
        node = found.st_ino + 1
        if node not in self.files:
            self.files[node] = os.open(name_at(body), os.O_RDONLY if stat.S_ISDIR(found.st_mode) else os.O_RDWR, dir_fd=self.files[parent])
        return struct.pack("<4Q2I", node, 0, 60, 60, 0, 0) + self.attributes(node)

    def forget(self, node, body):
        return None

    def getattr(self, node, body):
        return struct.pack("<QII", 60, 0, 0) + self.attributes(node)

    def setattr(self, node, body):
        if struct.unpack_from("<I", body)[0] & 8:  # FATTR_SIZE
            os.ftruncate(self.files[node], struct.unpack_from("<Q", body, 16)[0])
        return self.getattr(node, body)

    def mkdir(self, parent, body):
        os.mkdir(name_at(body, 8), 0o700, dir_fd=self.files[parent])
        return self.lookup(parent, body[8:])

    def create(self, parent, body):
        os.close(os.open(name_at(body, 16), os.O_CREAT | os.O_RDWR, 0o600, dir_fd=self.files[parent]))
        return self.lookup(parent, body[16:]) + OPENED

    def unlink(self, parent, body):
        return os.unlink(name_at(body), dir_fd=self.files[parent]) or b""

    def rmdir(self, parent, body):
        return os.rmdir(name_at(body), dir_fd=self.files[parent]) or b""

    def rename(self, parent, body):
        old, new = body[8:].split(b"\0")[:2]
        return os.rename(old, new, src_dir_fd=self.files[parent], dst_dir_fd=self.files[struct.unpack_from("<Q", body)[0]]) or b""

    def open(self, node, body):
        return OPENED

    def release(self, node, body):
        return b""

    def read(self, node, body):
        offset, size = struct.unpack_from("<QI", body, 8)
        if (bad := self.fault("bad_offset", node)) is not None and offset <= bad < offset + size:
            raise OSError(errno.EIO, "")
        return os.pread(self.files[node], size, offset)

    def write(self, node, body):
        offset, size = struct.unpack_from("<QI", body, 8)
        return struct.pack("<II", os.pwrite(self.files[node], body[40:40 + size], offset), 0)

    def fsync(self, node, body):
        if self.fault("fail_syncs", node):
            raise OSError(errno.EIO, "")
        if delay := self.fault("delay", node):
            return heapq.heappush(self.delayed, (time.monotonic() + delay, self.request_id))
        return b""

    def fallocate(self, node, body):
        offset, size, mode = struct.unpack_from("<QQI", body, 8)
        if mode == 0 and offset + size > os.fstat(self.files[node]).st_size:
            os.ftruncate(self.files[node], offset + size)
        return b""

    def statfs(self, node, body):
        return struct.pack("<5Q10I", *[1 << 24] * 5, PAGE, 255, PAGE, *[0] * 7)

    def readdir(self, node, body):
        start = struct.unpack_from("<Q", body, 8)[0]
        names = list(enumerate(sorted(map(os.fsencode, os.listdir(self.files[node]))), 1))[start:start + 30]
        return b"".join(struct.pack("<QQII", number, number, len(name), 0) + name + bytes(-len(name) % 8) for number, name in names)


def main(backing, mount_point):
    device = mount(mount_point, stat.S_IFDIR)
    print("mounted", flush=True)
    Disk(device, backing).serve()


if __name__ == "__main__":
    main(*sys.argv[1:])
