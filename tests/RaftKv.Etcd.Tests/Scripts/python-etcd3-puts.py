# Puts keys through each member in turn, and prints those that were acknowledged. Arguments: PREFIX SECONDS HOST:PORT...
import sys
import time

try:
    import etcd3
    import grpc
except ImportError:
    sys.exit(77)

prefix, seconds, *hosts = sys.argv[1:]
clients = [etcd3.client(*host.split(':'), timeout=3) for host in hosts]
end = time.monotonic() + float(seconds)
number = 0
while time.monotonic() < end:
    number += 1
    try:
        clients[number % len(clients)].put(f'{prefix}{number}', str(number))
        print(f'{prefix}{number}={number}')
    except (etcd3.Etcd3Exception, grpc.RpcError):
        # The member is down, or there is no leader.
        time.sleep(0.02)
