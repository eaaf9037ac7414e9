#!/usr/bin/env python3
"""Measures what the block device is given to write for a put over an existing key, with one member of raftkv and then one of etcd.

Usage: compare-writes.py RAFTKV ETCD [KEYS]: the two programs, and how many keys there are. Nothing else should write to the disk meanwhile.
"""
import os
import random
import sys

from client import Client, field
from servers import cluster

PUTS = 500_000
UNDER_WAY = 100
REVISIONS_KEPT, REVISIONS_PER_COMPACTION = 100_000, 20_000
SECTOR_BYTES = 512


def written(folder):
    os.sync()
    device = os.stat(folder).st_dev
    with open(f'/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat') as stat:
        return int(stat.read().split()[6]) * SECTOR_BYTES


def put(port, numbers):
    """Keys of 16 bytes, and values of 256 that cannot be compressed."""
    client, keeper = Client(port), Client(port)
    for first in range(0, len(numbers), UNDER_WAY):
        client.call_all('KV/Put', [field(1, b'%016d' % at) + field(2, random.randbytes(256)) for at in numbers[first:first + UNDER_WAY]])
        if first % REVISIONS_PER_COMPACTION == 0 and (oldest := keeper.status()[0] - REVISIONS_KEPT) > 0:
            keeper.call('KV/Compact', field(1, oldest))


def measure(command, keys):
    random.seed(1)
    with cluster(command, 21900, 1) as (member,):
        # Until the history has its length.
        put(member.port, random.sample(range(keys), keys) + random.choices(range(keys), k=3 * REVISIONS_KEPT))
        before = written(member.folder)
        put(member.port, random.choices(range(keys), k=PUTS))
        return (written(member.folder) - before) / PUTS


def main(raftkv, etcd, keys=100_000):
    ours, theirs = (measure(command, int(keys)) for command in ([raftkv, 'serve'], [etcd]))
    print(f'| a put over one of {int(keys):,} keys | {ours:,.0f} B | {theirs:,.0f} B | {ours / theirs:.2f} x |')


if __name__ == '__main__':
    main(*sys.argv[1:])
