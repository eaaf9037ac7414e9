#!/usr/bin/env python3
"""Measures three members of raftkv beside three of etcd, in turns, with h2load.

Usage: compare-speed.py RAFTKV ETCD [ROUNDS]: the two programs, and how often each load is repeated. Wants h2load on the PATH.
"""
import re
import statistics
import subprocess
import sys
import tempfile

from client import Client, field, message, put, puts
from servers import cluster

SECONDS = 2
LOADS = [('Put', 1, 1), ('Put', 4, 25), ('Put', 20, 50), ('Range', 4, 25), ('Range', 20, 50), ('Serializable', 20, 50), ('Txn', 4, 25),
         ('Empty', 20, 50)]
REQUESTS = {
    'Put': ('etcdserverpb.KV/Put', put(b'key')),
    'Range': ('etcdserverpb.KV/Range', field(1, b'key')),
    'Serializable': ('etcdserverpb.KV/Range', field(1, b'key') + field(7, 1)),
    'Txn': ('etcdserverpb.KV/Txn', puts(b'key%02d' % at for at in range(64))),
    # What HTTP/2 and gRPC cost by themselves.
    'Empty': ('grpc.health.v1.Health/Check', b''),
}


def drive(members, kind, connections, streams):
    """Requests a second, and seconds of processor time for each."""
    method, request = REQUESTS[kind]
    leader = Client(members[0].port)
    revision, before = leader.status()[0], sum(member.processor_seconds() for member in members)
    with tempfile.NamedTemporaryFile(buffering=0) as body:
        body.write(message(request))
        told = subprocess.run(
            ['h2load', '-D', str(SECONDS), '-c', str(connections), '-m', str(streams), '-d', body.name, '-H', 'content-type: application/grpc',
             '-H', 'te: trailers', f'http://127.0.0.1:{leader.port}/{method}'], capture_output=True, text=True, check=True).stdout
    done = int(re.search(r'(\d+) succeeded', told).group(1))
    # For h2load a call that gRPC refused has succeeded too.
    if kind in ('Put', 'Txn'):
        done = min(done, leader.status()[0] - revision)
    return done / SECONDS, (sum(member.processor_seconds() for member in members) - before) / done


def main(raftkv, etcd, rounds=3):
    with cluster([raftkv, 'serve'], 21000, 3) as our_members, cluster([etcd], 22000, 3) as their_members:
        print('| load | raftkv | etcd | rate | processor time |\n|---|---:|---:|---:|---:|')
        for load in LOADS:
            turns = [drive(our_members, *load) + drive(their_members, *load) for _ in range(int(rounds))]
            ours, our_time, theirs, their_time = (statistics.median(column) for column in zip(*turns))
            print(f'| {load[0]}, {load[1]} x {load[2]} | {ours:,.0f}/s | {theirs:,.0f}/s | {ours / theirs:.2f} x '
                  f'| {our_time / their_time:.2f} x |', flush=True)


if __name__ == '__main__':
    main(*sys.argv[1:])
