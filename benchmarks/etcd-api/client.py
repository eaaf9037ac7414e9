"""A client of the etcd API for measurements, with its own few lines of protobuf and HTTP/2."""
import functools
import socket
import struct

VALUE = b'v' * 256
BATCH = 125
DATA, HEADERS, SETTINGS, PING, WINDOW = 0, 1, 4, 6, 8
FRAME_MAX = 16384
WINDOW_MAX = 2**31 - 1


def number(value):
    parts = []
    while value > 127:
        parts.append(value & 127 | 128)
        value >>= 7
    return bytes([*parts, value])


def field(at, data):
    if isinstance(data, int):
        return number(at << 3) + number(data)
    return number(at << 3 | 2) + number(len(data)) + data


def parse(data):
    """The fields of a message by their numbers; of a repeated one the last."""
    fields, at = {}, 0

    def take():
        nonlocal at
        value = shift = 0
        while data[at] > 127:
            value, shift, at = value | (data[at] & 127) << shift, shift + 7, at + 1
        at += 1
        return value | data[at - 1] << shift

    while at < len(data):
        tag, value = take(), take()
        if tag & 7 == 2:
            value, at = data[at:at + value], at + value
        fields[tag >> 3] = value
    return fields


def key(at):
    return b'key%08d' % at


def put(name):
    return field(1, name) + field(2, VALUE)


def puts(names):
    return b''.join(field(2, field(2, put(name))) for name in names)


def message(request):
    return b'\0' + struct.pack('>I', len(request)) + request


@functools.cache
def headers(method, port):
    names = [(':method', 'POST'), (':scheme', 'http'), (':path', '/etcdserverpb.' + method), (':authority', f'127.0.0.1:{port}'),
             ('content-type', 'application/grpc'), ('te', 'trailers')]
    return b''.join(b'\0' + bytes([len(name)]) + name.encode() + bytes([len(value)]) + value.encode() for name, value in names)


class Client:
    """As much of gRPC as it takes to cost next to nothing: one connection that never has to say how much it has read."""

    def __init__(self, port):
        self.socket = socket.create_connection(('127.0.0.1', port), timeout=120)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.port, self.next, self.rest, self.part = port, 1, b'', b''
        self.socket.sendall(b'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n' + self.frame(SETTINGS, 0, 0, struct.pack('>HI', 4, WINDOW_MAX))
                            + self.frame(WINDOW, 0, 0, struct.pack('>I', WINDOW_MAX - 65535)))

    @staticmethod
    def frame(kind, flags, stream, data):
        return struct.pack('>I', len(data))[1:] + bytes([kind, flags]) + struct.pack('>I', stream) + data

    def opening(self, method, request, ends=True):
        """The frames that begin the next call."""
        stream, self.next = self.next, self.next + 2
        return self.frame(HEADERS, 4, stream, headers(method, self.port)) + self.data(stream, request, ends)

    def data(self, stream, request, ends):
        data = message(request)
        return b''.join(self.frame(DATA, int(ends and at + FRAME_MAX >= len(data)), stream, data[at:at + FRAME_MAX])
                        for at in range(0, len(data), FRAME_MAX))

    def begin(self, method, request, ends=True):
        stream = self.next
        self.socket.sendall(self.opening(method, request, ends))
        return stream

    def send(self, stream, request):
        self.socket.sendall(self.data(stream, request, ends=False))

    def receive(self):
        got = self.socket.recv(1 << 16)
        if not got:
            raise ConnectionError('the server has gone')
        self.rest += got

    def read(self):
        """What was received: kind, flags and data of each frame."""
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
        """How many messages have become whole with what was received."""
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
        answer = bytearray()
        while True:
            self.receive()
            for kind, flags, data in self.read():
                answer += data if kind == DATA else b''
                if kind in (DATA, HEADERS) and flags & 1:
                    if not answer:
                        raise ConnectionError(f'{method} failed')
                    return memoryview(answer)[5:]

    def expect(self, messages):
        """Waits for so many short messages."""
        while messages > 0:
            self.receive()
            messages -= self.count()

    def call_all(self, method, requests):
        self.socket.sendall(b''.join(self.opening(method, request) for request in requests))
        self.expect(len(requests))

    def status(self):
        """The member's revision and term, and whether it leads."""
        status = parse(self.call('Maintenance/Status', b''))
        header = parse(status[1])
        return header[3], header[4], status.get(4) == header[2]

    def fill(self, keys):
        for first in range(0, keys, BATCH):
            self.call('KV/Txn', puts(key(at) for at in range(first, min(first + BATCH, keys))))
