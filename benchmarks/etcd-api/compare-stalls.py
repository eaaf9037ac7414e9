#!/usr/bin/env python3
"""Measures large requests at the leader of three members, and how long a put beside them has to wait.

Usage: compare-stalls.py RAFTKV ETCD [KEYS]: the two programs, and how many keys of 256 bytes are stored.
"""
import concurrent.futures
import multiprocessing
import sys
import time

from client import Client, field, key, put
from servers import cluster

ALL = field(1, b'key') + field(2, b'kez')
PAGE, PAGES = 500, 100


def revision(port):
    return Client(port).status()[0]


def at_once(port, request, count):
    with concurrent.futures.ThreadPoolExecutor(count) as threads:
        list(threads.map(lambda _: Client(port).call('KV/Range', request), range(count)))


def pages(port):
    """As Kubernetes lists: every page at the revision of the first one."""
    client, at = Client(port), revision(port)
    for page in range(PAGES):
        client.call('KV/Range', field(1, key(page * PAGE)) + field(2, b'kez') + field(3, PAGE) + field(4, at))


def old_watch(port):
    """A watch of a key that has changed only just now, from the first revision on."""
    Client(port).call('KV/Put', put(b'watched'))
    client = Client(port)
    client.begin('Watch/Watch', field(1, field(1, b'watched') + field(3, 1)), ends=False)
    client.expect(2)


JOBS = {
    'all pairs in one range': lambda port: Client(port).call('KV/Range', ALL),
    'all keys, by 8 clients at once': lambda port: at_once(port, ALL + field(8, 1), 8),
    'the pair that was changed last': lambda port: Client(port).call('KV/Range', ALL + field(3, 1) + field(5, 2) + field(6, 3)),
    f'{PAGES} pages of {PAGE} pairs at one revision': pages,
    'a watch from the first revision': old_watch,
    'HashKV': lambda port: Client(port).call('Maintenance/HashKV', b''),
    'a snapshot': lambda port: Client(port).call('Maintenance/Snapshot', b''),
    'compaction': lambda port: Client(port).call('KV/Compact', field(1, revision(port)) + field(2, 1)),
    'defragment': lambda port: Client(port).call('Maintenance/Defragment', b''),
    'deleting all keys': lambda port: Client(port).call('KV/DeleteRange', ALL),
}


def timed(work):
    """Milliseconds, and what there is to remark."""
    began, remark = time.monotonic(), ''
    try:
        work()
    except ConnectionError:
        remark = ', failed'
    return (time.monotonic() - began) * 1000, remark


def keep_putting(port, stop, results):
    client, longest = Client(port), (0, '')
    while not stop.wait(0.005):
        longest = max(longest, timed(lambda: client.call('KV/Put', put(b'beside'))))
    results.put(longest)


def measure(port, job):
    stop, results, term = multiprocessing.Event(), multiprocessing.Queue(), Client(port).status()[1]
    writer = multiprocessing.Process(target=keep_putting, args=(port, stop, results))
    writer.start()
    try:
        time.sleep(0.1)
        took = timed(lambda: job(port))
        time.sleep(0.5)
    finally:
        stop.set()
        writer.join()
    cells = ' | '.join(f'{length:,.0f} ms{remark}' for length, remark in (took, results.get(timeout=10)))
    return cells + (', an election' if Client(port).status()[1] != term else '')


def column(command, keys):
    with cluster(command, 21700, 3) as members:
        Client(members[0].port).fill(keys)
        return [measure(members[0].port, job) for job in JOBS.values()]


def main(raftkv, etcd, keys=1_000_000):
    print('| Request | raftkv | longest put | etcd | longest put |\n|---|---:|---:|---:|---:|')
    for row in zip(JOBS, column([raftkv, 'serve'], int(keys)), column([etcd], int(keys))):
        print('| ' + ' | '.join(row) + ' |')


if __name__ == '__main__':
    main(*sys.argv[1:])
