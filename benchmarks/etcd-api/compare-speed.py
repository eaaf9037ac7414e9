#!/usr/bin/env python3
"""Measures three members of raftkv beside three of etcd, in turns, with h2load.

Usage: compare-speed.py RAFTKV ETCD [ROUNDS]: the two programs, and how often each load is repeated. Wants etcdctl and h2load on the PATH.
"""
import re
import shutil
import statistics
import subprocess
import sys
import tempfile

SECONDS = 2
LOADS = [('Put', 1, 1), ('Put', 4, 25), ('Put', 20, 50), ('Range', 4, 25), ('Range', 20, 50), ('Serializable', 20, 50), ('Txn', 4, 25)]


def field(number, data):
    length = len(data)
    return bytes([number << 3 | 2]) + (bytes([length]) if length < 128 else bytes([length & 127 | 128, length >> 7])) + data


def message(data):
    return b'\0' + len(data).to_bytes(4, 'big') + data


def put(key):
    return field(1, key) + field(2, b'v' * 256)


REQUESTS = {
    'Put': message(put(b'key')),
    'Range': message(field(1, b'key')),
    'Serializable': message(field(1, b'key') + b'\x38\x01'),
    'Txn': message(b''.join(field(2, field(2, put(b'key%02d' % at))) for at in range(64))),
}


class Cluster:
    def __init__(self, command, base, folder):
        names = [f'm{at}' for at in (1, 2, 3)]
        clients = [f'http://127.0.0.1:{base + at}' for at in (1, 2, 3)]
        peers = [f'http://127.0.0.1:{base + 10 + at}' for at in (1, 2, 3)]
        every = ','.join(f'{name}={peer}' for name, peer in zip(names, peers))
        self.members = [subprocess.Popen(
            [*command, f'--name={name}', f'--data-dir={folder}/{base}-{name}', f'--listen-client-urls={client}',
             f'--advertise-client-urls={client}', f'--listen-peer-urls={peer}', f'--initial-advertise-peer-urls={peer}',
             f'--initial-cluster={every}', '--log-level=error'], stderr=subprocess.DEVNULL)
            for name, client, peer in zip(names, clients, peers)]
        self.leader = None
        while self.leader is None:
            for client in clients:
                told = subprocess.run(['etcdctl', f'--endpoints={client}', 'endpoint', 'status'], capture_output=True, text=True)
                if ', true, false, ' in told.stdout:
                    self.leader = client

    def processor_seconds(self):
        times = [open(f'/proc/{member.pid}/stat').read().rsplit(')', 1)[1].split() for member in self.members]
        return sum(int(time[11]) + int(time[12]) for time in times) / 100

    def load(self, kind, connections, streams, folder):
        body = f'{folder}/{kind}'
        with open(body, 'wb') as file:
            file.write(REQUESTS[kind])
        before = self.processor_seconds()
        method = 'Range' if kind == 'Serializable' else kind
        told = subprocess.run(
            ['h2load', '-D', str(SECONDS), '-c', str(connections), '-m', str(streams), '-d', body, '-H', 'content-type: application/grpc',
             '-H', 'te: trailers', f'{self.leader}/etcdserverpb.KV/{method}'], capture_output=True, text=True, check=True).stdout
        done = int(re.search(r'(\d+) succeeded', told).group(1))
        return done / SECONDS, (self.processor_seconds() - before) / max(done, 1) * 10_000


def main(raftkv, etcd, rounds=3):
    folder = tempfile.mkdtemp(prefix='raftkv-speed-')
    clusters = {}
    try:
        clusters['raftkv'] = Cluster([raftkv, 'serve'], 21000, folder)
        clusters['etcd'] = Cluster([etcd], 22000, folder)
        print('| load | raftkv | etcd | rate | processor time |\n|---|---:|---:|---:|---:|')
        for load in LOADS:
            seen = {name: [] for name in clusters}
            for _ in range(int(rounds)):
                for name, cluster in clusters.items():
                    seen[name].append(cluster.load(*load, folder))
            (ours, ours_time), (theirs, theirs_time) = ([statistics.median(column) for column in zip(*seen[name])] for name in ('raftkv', 'etcd'))
            print(f'| {load[0]}, {load[1]} x {load[2]} | {ours:,.0f}/s | {theirs:,.0f}/s | {ours / theirs:.2f} x '
                  f'| {ours_time / theirs_time:.2f} x |', flush=True)
    finally:
        for cluster in clusters.values():
            for member in cluster.members:
                member.kill()
                member.wait()
        shutil.rmtree(folder)


if __name__ == '__main__':
    main(*sys.argv[1:])
