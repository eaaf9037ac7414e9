"""Members of raftkv and of etcd as processes on loopback."""
import contextlib
import subprocess
import tempfile
import time

from client import Client, field

PATIENCE_SECONDS = 60


class Member:
    def __init__(self, command, port, ports, folder):
        """Clients come to the port, and peers to the next one."""
        self.port, self.folder, self.process = port, f'{folder}/{port}', None
        client, peer = f'http://127.0.0.1:{port}', f'http://127.0.0.1:{port + 1}'
        every = ','.join(f'm{other}=http://127.0.0.1:{other + 1}' for other in ports)
        self.command = [*command, f'--name=m{port}', f'--data-dir={self.folder}', f'--listen-client-urls={client}',
                        f'--advertise-client-urls={client}', f'--listen-peer-urls={peer}', f'--initial-advertise-peer-urls={peer}',
                        f'--initial-cluster={every}', '--quota-backend-bytes=8000000000', '--log-level=error']

    def start(self):
        self.process = subprocess.Popen(self.command, stderr=subprocess.DEVNULL)

    def wait(self):
        """Returns once it has answered a linearizable read."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        while True:
            try:
                Client(self.port).call('KV/Range', field(1, b'key'))
                return
            except OSError:
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.001)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def resident(self):
        """MiB of memory."""
        with open(f'/proc/{self.process.pid}/status') as status:
            return next(int(line.split()[1]) for line in status if line.startswith('VmRSS')) / 1024

    def processor_seconds(self):
        with open(f'/proc/{self.process.pid}/stat') as stat:
            times = stat.read().rsplit(')', 1)[1].split()
        return (int(times[11]) + int(times[12])) / 100


@contextlib.contextmanager
def cluster(command, first_port, size):
    """Members that serve, the leader first."""
    ports = range(first_port, first_port + 2 * size, 2)
    with tempfile.TemporaryDirectory(prefix='raftkv-compare-') as folder:
        members = [Member(command, port, ports, folder) for port in ports]
        try:
            for member in members:
                member.start()
            for member in members:
                member.wait()
            yield sorted(members, key=lambda member: not Client(member.port).status()[2])
        finally:
            for member in members:
                member.kill()
