#!/usr/bin/env python3
"""Measures one member of raftkv beside one of etcd: its start, a million keys, a crash with them, and a change told to 10,000 watches.

Usage: compare-size.py RAFTKV ETCD [KEYS]: the two programs, and how many keys of 256 bytes are stored.
"""
import select
import shutil
import statistics
import sys
import time

from client import Client, field, put
from servers import cluster

STARTS = 9
CONNECTIONS, WATCHES = 100, 100
CHANGES = 15
QUIET_SECONDS = 0.2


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
        """When the last message arrived. They are counted afterwards, which takes longer than a server needs to send them."""
        count, last = 0, time.monotonic()
        while count < CONNECTIONS * WATCHES:
            while ready := poll.poll(QUIET_SECONDS):
                for handle, _ in ready:
                    owners[handle].receive()
                last = time.monotonic()
            if time.monotonic() - last > 10:
                raise TimeoutError(f'only {count} watches were told')
            count += sum(client.count() for client in watchers)
        return last

    collect()
    times = []
    for _ in range(CHANGES):
        began = time.monotonic()
        writer.begin('KV/Put', put(b'watched'))
        times.append((collect() - began) * 1000)
    return statistics.median(times)


def restart(member, is_empty):
    """Milliseconds from the start of a member that was killed to its first answer."""
    member.kill()
    if is_empty:
        shutil.rmtree(member.folder)
    began = time.monotonic()
    member.start()
    member.wait()
    return (time.monotonic() - began) * 1000


def row(what, unit, values):
    print(f'| {what} | {values[0]:,.0f} {unit} | {values[1]:,.0f} {unit} | {values[0] / values[1]:.2f} x |', flush=True)


def main(raftkv, etcd, keys=1_000_000):
    with cluster([raftkv, 'serve'], 21500, 1) as ours, cluster([etcd], 22500, 1) as theirs:
        members = ours + theirs
        print('| | raftkv | etcd | |\n|---|---:|---:|---:|')
        starts = [[restart(member, is_empty=True) for member in members] for _ in range(STARTS)]
        row('first answer on an empty directory', 'ms', [statistics.median(column) for column in zip(*starts)])
        row('a change told to 10,000 watches', 'ms', [tell(member) for member in members])
        resident, restarts = [], []
        for member in members:
            Client(member.port).fill(int(keys))
            resident.append(member.resident())
            restarts.append(restart(member, is_empty=False))
        row(f'resident with {int(keys):,} keys', 'MiB', resident)
        row('first answer after kill -9 with them', 'ms', restarts)
        row('resident after that', 'MiB', [member.resident() for member in members])


if __name__ == '__main__':
    main(*sys.argv[1:])
