# Calls a server through gRPC's C core, with targets whose authority is no host name. Exits with 77 where the client is not installed.
import sys
import urllib.parse

try:
    import grpc
    from etcd3 import etcdrpc
except ImportError:
    sys.exit(77)

port, unused_port, socket = sys.argv[1:]
targets = [
    (f'ipv4:127.0.0.1:{port},127.0.0.1:{unused_port}', None),
    (f'unix://{socket}', None),
    # Newer versions of the C core, and version 3.5.0 of etcd's Go client, choose these authorities themselves.
    (f'unix://{socket}', urllib.parse.quote(socket[1:], safe='')),
    (f'127.0.0.1:{port}', '#initially=[http://a:2379;http://b:2379]'),
]
for target, authority in targets:
    options = [('grpc.enable_http_proxy', 0)] + ([('grpc.default_authority', authority)] if authority else [])
    with grpc.insecure_channel(target, options) as channel:
        keys = etcdrpc.KVStub(channel)
        # Changing metadata makes the client evict the authority from its header table, and send it again.
        for call in range(30):
            keys.Put(etcdrpc.PutRequest(key=b'k', value=b'%d' % call), timeout=60, metadata=[('user-note', f'{call:0500}')])
        assert keys.Range(etcdrpc.RangeRequest(key=b'k'), timeout=60).kvs[0].value == b'29', target
