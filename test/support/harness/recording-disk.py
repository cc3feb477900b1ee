"""Serves IMAGE as the file MOUNT/image, and appends each write and flush to LOG.

A record is an offset (8 bytes), a length (4 bytes) and the data. A flush has the length 0.
"""
import os
import stat
import struct
import sys

from fusepy import FUSE, Operations

image_path, log_path, mount = sys.argv[1:]
image = os.open(image_path, os.O_RDWR)
log = os.open(log_path, os.O_WRONLY | os.O_APPEND)


class Recorder(Operations):
    def getattr(self, path, fh=None):
        if path == "/":
            return {"st_mode": stat.S_IFDIR | 0o700, "st_nlink": 2}
        return {"st_mode": stat.S_IFREG | 0o600, "st_nlink": 1, "st_size": os.fstat(image).st_size}

    def read(self, path, size, offset, fh):
        return os.pread(image, size, offset)

    def write(self, path, data, offset, fh):
        os.write(log, struct.pack("<QI", offset, len(data)) + data)
        return os.pwrite(image, data, offset)

    def fsync(self, path, datasync, fh):
        os.write(log, struct.pack("<QI", 0, 0))


# One thread and no cache, so that the log has the order in which the kernel saw the replies.
FUSE(Recorder(), mount, foreground=True, nothreads=True, direct_io=True, big_writes=True)
