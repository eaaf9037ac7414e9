#!/usr/bin/env python3
"""Measures one member of raftkv beside one of etcd: its start, a million keys, a crash with them, and a change told to 10,000 watches.

Usage: compare-size.py RAFTKV ETCD [KEYS]: the two programs, and how many keys of 256 bytes are stored.
"""
import select
import shutil
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
import time

STARTS = 9
CONNECTIONS, WATCHES = 100, 100
CHANGES = 15
BATCH = 125
DATA, HEADERS, SETTINGS, PING, WINDOW = 0, 1, 4, 6, 8
WINDOW_MAX = 2**31 - 1


def number(value):
    parts = []
    while value > 127:
        parts.append(value & 127 | 128)
        value >>= 7
    return bytes([*parts, value])


def field(at, data):
    return number(at << 3 | 2) + number(len(data)) + data


class Client:
    """As much of gRPC as it takes to cost next to nothing: one connection that never has to say how much it has read."""

    def __init__(self, port):
        self.socket = socket.create_connection(('127.0.0.1', port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.port, self.next, self.rest, self.part = port, 1, b'', b''
        self.socket.sendall(b'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n' + self.frame(SETTINGS, 0, 0, struct.pack('>HI', 4, WINDOW_MAX))
                            + self.frame(WINDOW, 0, 0, struct.pack('>I', WINDOW_MAX - 65535)))

    @staticmethod
    def frame(kind, flags, stream, data):
        return struct.pack('>I', len(data))[1:] + bytes([kind, flags]) + struct.pack('>I', stream) + data

    def begin(self, method, request, ends=True):
        names = [(':method', 'POST'), (':scheme', 'http'), (':path', '/etcdserverpb.' + method), (':authority', f'127.0.0.1:{self.port}'),
                 ('content-type', 'application/grpc'), ('te', 'trailers')]
        block = b''.join(b'\0' + bytes([len(name)]) + name.encode() + bytes([len(value)]) + value.encode() for name, value in names)
        stream, self.next = self.next, self.next + 2
        self.socket.sendall(self.frame(HEADERS, 4, stream, block))
        self.send(stream, request, ends)
        return stream

    def send(self, stream, request, ends=False):
        data = b'\0' + struct.pack('>I', len(request)) + request
        for at in range(0, len(data), 16384):
            self.socket.sendall(self.frame(DATA, int(ends and at + 16384 >= len(data)), stream, data[at:at + 16384]))

    def read(self):
        """What has arrived: kind, flags and data of each frame."""
        got = self.socket.recv(1 << 20)
        if not got:
            raise ConnectionError('the server has gone')
        self.rest += got
        frames, at = [], 0
        while len(self.rest) - at >= 9:
            length = int.from_bytes(self.rest[at:at + 3], 'big')
            if len(self.rest) - at < 9 + length:
                break
            kind, flags, data = self.rest[at + 3], self.rest[at + 4], self.rest[at + 9:at + 9 + length]
            at += 9 + length
            frames.append((kind, flags, data))
            if kind in (SETTINGS, PING) and not flags & 1:
                self.socket.sendall(self.frame(kind, 1, 0, data if kind == PING else b''))
        self.rest = self.rest[at:]
        return frames

    def count(self):
        """How many messages have become whole with what has arrived."""
        self.part += b''.join(data for kind, _, data in self.read() if kind == DATA)
        count, at = 0, 0
        while len(self.part) - at >= 5:
            length = 5 + int.from_bytes(self.part[at + 1:at + 5], 'big')
            if len(self.part) - at < length:
                break
            count, at = count + 1, at + length
        self.part = self.part[at:]
        return count

    def call(self, method, request):
        """Runs a call to its end; the answer."""
        self.begin(method, request)
        answer = b''
        while True:
            for kind, flags, data in self.read():
                answer += data if kind == DATA else b''
                if kind in (DATA, HEADERS) and flags & 1:
                    return answer


class Member:
    def __init__(self, command, port, folder):
        self.command = [*command, '--name=m', f'--data-dir={folder}/{port}', f'--listen-client-urls=http://127.0.0.1:{port}',
                        f'--advertise-client-urls=http://127.0.0.1:{port}', f'--listen-peer-urls=http://127.0.0.1:{port + 1}',
                        f'--initial-advertise-peer-urls=http://127.0.0.1:{port + 1}', f'--initial-cluster=m=http://127.0.0.1:{port + 1}',
                        '--quota-backend-bytes=8000000000', '--log-level=error']
        self.port, self.folder, self.process = port, f'{folder}/{port}', None

    def start(self):
        """Seconds until a key was looked for and the answer is there."""
        began = time.monotonic()
        self.process = subprocess.Popen(self.command, stderr=subprocess.DEVNULL)
        while True:
            try:
                client = Client(self.port)
                if client.call('KV/Range', field(1, b'key')):
                    return time.monotonic() - began
            except OSError:
                pass
            time.sleep(0.001)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def resident(self):
        with open(f'/proc/{self.process.pid}/status') as status:
            return next(int(line.split()[1]) for line in status if line.startswith('VmRSS')) / 1024


def fill(member, keys):
    client = Client(member.port)
    for first in range(0, keys, BATCH):
        puts = (field(1, b'key%08d' % at) + field(2, b'v' * 256) for at in range(first, min(first + BATCH, keys)))
        client.call('KV/Txn', b''.join(field(2, field(2, put)) for put in puts))


def tell(member):
    """Milliseconds from a put to the last of all watches of its key."""
    writer, watchers = Client(member.port), [Client(member.port) for _ in range(CONNECTIONS)]
    for client in watchers:
        watch = field(1, field(1, b'watched'))
        stream = client.begin('Watch/Watch', watch, ends=False)
        for _ in range(WATCHES - 1):
            client.send(stream, watch)
    poll, owners = select.epoll(), {client.socket.fileno(): client for client in watchers}
    for handle in owners:
        poll.register(handle, select.EPOLLIN)

    def collect():
        count = 0
        while count < CONNECTIONS * WATCHES:
            for handle, _ in poll.poll():
                count += owners[handle].count()

    collect()
    times = []
    for _ in range(CHANGES):
        began = time.monotonic()
        writer.begin('KV/Put', field(1, b'watched') + field(2, b'v' * 256))
        collect()
        times.append((time.monotonic() - began) * 1000)
    return statistics.median(times)


def main(raftkv, etcd, keys=1_000_000):
    folder = tempfile.mkdtemp(prefix='raftkv-size-')
    members = [Member([raftkv, 'serve'], 21500, folder), Member([etcd], 22500, folder)]
    print('| | raftkv | etcd | |\n|---|---:|---:|---:|')

    def row(what, unit, values):
        print(f'| {what} | {values[0]:,.0f} {unit} | {values[1]:,.0f} {unit} | {values[0] / values[1]:.2f} x |', flush=True)

    def start_anew(member):
        member.kill()
        shutil.rmtree(member.folder, ignore_errors=True)
        return member.start() * 1000

    try:
        starts = [[start_anew(member) for member in members] for _ in range(STARTS)]
        row('first answer on an empty directory', 'ms', [statistics.median(column) for column in zip(*starts)])
        row('a change told to 10,000 watches', 'ms', [tell(member) for member in members])
        for member in members:
            fill(member, int(keys))
        row(f'resident with {int(keys):,} keys', 'MiB', [member.resident() for member in members])
        for member in members:
            member.kill()
        row('first answer after kill -9 with them', 'ms', [member.start() * 1000 for member in members])
        row('resident after that', 'MiB', [member.resident() for member in members])
    finally:
        for member in members:
            member.kill()
        shutil.rmtree(folder)


if __name__ == '__main__':
    main(*sys.argv[1:])
