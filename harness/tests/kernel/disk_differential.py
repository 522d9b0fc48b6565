"""Applies the same random system calls to two directories and compares every result.

Usage: disk_differential.py DISK REFERENCE SEED STEPS

This is Python because safe Rust cannot map files into memory.
"""

import ctypes
import errno
import fcntl
import mmap
import os
import random
import socket
import stat
import sys
import zlib
from collections.abc import Callable
from dataclasses import dataclass

NAMES = ["a", "b", "c", "d", "d/a", "d/b", "d/e"]
KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE = 1, 2, 16
NOREPLACE, EXCHANGE = 1, 2
PAGE = 4096
libc = ctypes.CDLL(None, use_errno=True)


@dataclass(frozen=True)
class Arguments:
    """The random arguments of one step."""

    name: str
    other: str
    offset: int
    length: int
    choice: int


def check(result: int) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), "libc")


def describe(status: os.stat_result) -> tuple[str, int, int]:
    """Returns the fields of `stat` that do not depend on the file system."""
    size = 0 if stat.S_ISDIR(status.st_mode) else status.st_size
    return stat.filemode(status.st_mode), size, status.st_nlink


class Client:
    """One directory and the files that are open in it. Each `do_` method is one kind of step."""

    def __init__(self, path: str) -> None:
        self.root = os.open(path, os.O_RDONLY)
        self.files: list[int] = []

    def run(self, operation: str, arguments: Arguments) -> object:
        os.fchdir(self.root)
        try:
            return getattr(self, operation)(arguments)
        except OSError as error:
            return errno.errorcode[error.errno or 0]

    def file(self, a: Arguments) -> int:
        if not self.files:
            raise OSError(errno.EBADF, "no open file")
        return self.files[a.choice % len(self.files)]

    def keep(self, descriptor: int) -> None:
        if stat.S_ISREG(os.fstat(descriptor).st_mode):
            self.files.append(descriptor)
        else:
            os.close(descriptor)
        if len(self.files) > 6:
            os.close(self.files.pop(0))

    def do_open(self, a: Arguments) -> None:
        flags = [0, os.O_EXCL, os.O_TRUNC, os.O_APPEND, os.O_SYNC, os.O_DSYNC][a.choice % 6]
        self.keep(os.open(a.name, os.O_RDWR | os.O_CREAT | os.O_NONBLOCK | flags, 0o666))

    def do_open_temporary(self, a: Arguments) -> None:
        self.keep(os.open(".", os.O_RDWR | os.O_TMPFILE | (os.O_EXCL if a.choice % 4 == 0 else 0), 0o640))

    def do_link_open_file(self, a: Arguments) -> None:
        os.link(f"/proc/self/fd/{self.file(a)}", a.name, dst_dir_fd=self.root, follow_symlinks=True)

    def do_write(self, a: Arguments) -> int:
        return os.write(self.file(a), bytes([a.choice]) * a.length)

    def do_pwrite(self, a: Arguments) -> int:
        return os.pwrite(self.file(a), bytes([a.choice]) * a.length * 8, a.offset)

    def do_pread(self, a: Arguments) -> int:
        if a.choice % 2:
            os.posix_fadvise(self.file(a), 0, 0, os.POSIX_FADV_DONTNEED)
        return zlib.crc32(os.pread(self.file(a), a.length * 8, a.offset))

    def do_write_mapped(self, a: Arguments) -> None:
        size = os.fstat(self.file(a)).st_size
        if size > 0 and not fcntl.fcntl(self.file(a), fcntl.F_GETFL) & os.O_APPEND:
            with mmap.mmap(self.file(a), size) as mapping:
                mapping[a.offset % size] = a.choice
                if a.length % 2:
                    mapping.flush()

    def do_write_direct(self, a: Arguments) -> int:
        path = f"/proc/self/fd/{self.file(a)}"
        # Older versions of tmpfs reject O_DIRECT, which does not change the result.
        descriptor = os.open(path, os.O_RDWR | (os.O_DIRECT if self is disk else 0))
        with open(descriptor, "rb"), mmap.mmap(-1, PAGE) as aligned:
            aligned.write(bytes([a.choice]) * PAGE)
            return os.pwrite(descriptor, aligned, a.offset // PAGE * PAGE)

    def do_truncate(self, a: Arguments) -> None:
        os.ftruncate(self.file(a), a.offset)

    def do_fallocate(self, a: Arguments) -> None:
        mode = [0, KEEP_SIZE, PUNCH_HOLE | KEEP_SIZE, ZERO_RANGE, ZERO_RANGE | KEEP_SIZE][a.length % 5]
        # tmpfs lacks ZERO_RANGE, so the reference uses two equivalent calls.
        is_emulated = mode & ZERO_RANGE and self is not disk
        for step in [PUNCH_HOLE | KEEP_SIZE, mode & KEEP_SIZE] if is_emulated else [mode]:
            check(libc.fallocate64(self.file(a), step, ctypes.c_int64(a.offset), ctypes.c_int64(a.length + 1)))

    def do_sync(self, a: Arguments) -> None:
        (os.fsync if a.length % 2 else os.fdatasync)(self.file(a) if a.length % 3 else self.root)

    def do_lock(self, a: Arguments) -> None:
        fcntl.flock(self.file(a), [fcntl.LOCK_SH, fcntl.LOCK_EX, fcntl.LOCK_UN][a.length % 3] | fcntl.LOCK_NB)
        fcntl.lockf(self.file(a), fcntl.LOCK_EX | fcntl.LOCK_NB, a.length, a.offset)

    def do_fstat(self, a: Arguments) -> object:
        return describe(os.fstat(self.file(a)))

    def do_set_attributes(self, a: Arguments) -> object:
        os.fchmod(self.file(a), 0o600 | a.choice % 0o100)
        os.utime(self.file(a), ns=(a.offset, a.length * 1_000_000_007))
        status = os.fstat(self.file(a))
        return status.st_atime_ns, status.st_mtime_ns

    def do_xattr(self, a: Arguments) -> object:
        name = f"user.{a.length % 2}"
        if a.offset % 4 == 3:
            os.removexattr(self.file(a), name)
        else:
            os.setxattr(self.file(a), name, b"x" * a.choice, [0, os.XATTR_CREATE, os.XATTR_REPLACE][a.offset % 4])
        return {name: os.getxattr(self.file(a), name) for name in os.listxattr(self.file(a)) if "user." in name}

    def do_unlink(self, a: Arguments) -> None:
        os.unlink(a.name)

    def do_mkdir(self, a: Arguments) -> None:
        os.mkdir(a.name if a.choice % 2 else "d")

    def do_rmdir(self, a: Arguments) -> None:
        os.rmdir(a.name)

    def do_rename(self, a: Arguments) -> None:
        flags = [0, 0, NOREPLACE, EXCHANGE][a.choice % 4]
        check(libc.renameat2(self.root, a.name.encode(), self.root, a.other.encode(), flags))

    def do_link(self, a: Arguments) -> None:
        os.link(a.name, a.other, follow_symlinks=False)

    def do_create_special(self, a: Arguments) -> object:
        if a.choice % 3 == 0:
            os.symlink(a.other, a.name)
            return os.readlink(a.name)
        if a.choice % 3 == 1:
            os.mkfifo(a.name)
            with open(a.name, "r+b", buffering=0) as fifo:
                return fifo.write(b"x"), fifo.read(1)
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as server:
            server.bind(a.name)
            return server.sendto(b"x", a.name), server.recv(1)

    def do_stat(self, a: Arguments) -> object:
        return describe(os.lstat(a.name))

    def do_list(self, a: Arguments) -> object:
        return sorted(os.listdir(a.name if a.choice % 2 else self.root))

    def snapshot(self, _: Arguments) -> object:
        """Describes every entry, reading file contents from the file system instead of the cache."""
        entries = {}
        for directory, directories, files in os.walk("."):
            for path in (os.path.join(directory, name) for name in directories + files):
                status, checksum = os.lstat(path), 0
                if stat.S_ISREG(status.st_mode):
                    with open(path, "rb") as file:
                        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                        checksum = zlib.crc32(file.read())
                entries[path] = describe(status), checksum
        return entries


def succeeds(call: Callable[[], object]) -> bool:
    try:
        call()
    except OSError:
        return False
    return True


disk, reference = Client(sys.argv[1]), Client(sys.argv[2])
generator = random.Random(int(sys.argv[3]))
operations = [name for name in dir(Client) if name.startswith("do_")] + ["do_open", "do_rename", "do_unlink"] * 2
# tmpfs has user attributes since Linux 6.6, and FUSE has O_TMPFILE since Linux 6.1.
if not succeeds(lambda: os.setxattr(reference.root, "user.probe", b"")):
    operations.remove("do_xattr")
if [int(part) for part in os.uname().release.split(".")[:2]] < [6, 1]:
    operations.remove("do_open_temporary")
steps = [generator.choice(operations) for _ in range(int(sys.argv[4]))] + ["snapshot"]
for number, operation in enumerate(steps):
    names = generator.choice(NAMES), generator.choice(NAMES)
    step = Arguments(*names, generator.randrange(40_000), generator.randrange(20_000), generator.randrange(256))
    actual, expected = disk.run(operation, step), reference.run(operation, step)
    if actual != expected:
        sys.exit(f"step {number}, {operation} with {step}: the disk gave {actual}, the reference {expected}")
