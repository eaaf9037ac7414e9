using System.Diagnostics;
using RaftKv.Tests.Support;

namespace RaftKv.Etcd.Tests.Support;

/// <summary>
/// Kubernetes on a server: its API and its controllers, with the certificates that kubeadm makes. There is no node, so pods wait. The programs are
/// in the folder that <c>RAFTKV_KUBERNETES</c> names, or installed.
/// </summary>
internal sealed class ControlPlane : IAsyncDisposable
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    private readonly TemporaryFolder _files = new();
    private readonly ServerLog _log = new();
    private readonly List<Process> _programs = [];
    private readonly int _port = TestServer.FreePort();
    private TestServer? _server;

    private ControlPlane()
    {
    }

    /// <summary>What Kubernetes keeps its objects in.</summary>
    public TestServer Server => _server!;

    /// <summary>Starts it; leaves the test out where a program is missing.</summary>
    public static async Task<ControlPlane> StartAsync()
    {
        foreach (string name in (string[])["kube-apiserver", "kube-controller-manager", "kubeadm", "kubectl"])
            Find(name);
        ControlPlane started = new();
        try
        {
            await started.StartProgramsAsync();
            return started;
        }
        catch
        {
            await started.DisposeAsync();
            throw;
        }
    }

    /// <summary>Runs a command of kubectl that has to succeed.</summary>
    public async Task<string> KubectlAsync(string line, string input = "")
    {
        (int exitCode, string output) = await Programs.RunAsync(Tool("kubectl"), line.Split(' '), input);
        Assert.True(exitCode == 0, $"kubectl {line}\n{output}\n{_log}");
        return output;
    }

    /// <summary>Repeats a command of kubectl until it says what is expected, in an error too.</summary>
    public async Task UntilAsync(string line, Func<string, bool> isExpected)
    {
        string output = "";
        for (long start = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(start) < WaitLimit; await Task.Delay(Pause, TimeProvider.System))
        {
            (int _, output) = await Programs.RunAsync(Tool("kubectl"), line.Split(' '));
            if (isExpected(output))
                return;
        }
        Assert.Fail($"kubectl {line}\n{output}\n{_log}");
    }

    /// <summary>Runs a command of kubectl that goes on until it has written so many lines.</summary>
    public Task<string> WatchAsync(string line, int lines) => Programs.ReadLinesAsync(Tool("kubectl"), line.Split(' '), lines);

    public async ValueTask DisposeAsync()
    {
        foreach (Process program in _programs)
        {
            program.Kill(entireProcessTree: true);
            await program.WaitForExitAsync();
            program.Dispose();
        }
        if (_server is not null)
            await _server.DisposeAsync();
        await _log.DisposeAsync();
        _files.Dispose();
    }

    /// <summary>Finds one of the programs around Kubernetes; leaves the test out where it is missing.</summary>
    public static string Find(string name) => Environment.GetEnvironmentVariable("RAFTKV_KUBERNETES") is { Length: > 0 } folder
        ? Path.Combine(folder, name)
        : Programs.Require(name);

    private string File(string name) => Path.Combine(_files.Path, name);

    private ProcessStartInfo Tool(string name) =>
        new(Find(name)) { Environment = { ["HOME"] = _files.Path, ["KUBECONFIG"] = File("super-admin.conf") } };

    private async Task StartProgramsAsync()
    {
        await MakeCertificatesAsync();
        // As in the manifest that kubeadm writes for etcd.
        _server = await TestServer.StartSecureProgramAsync(
            $"--cert-file={File("etcd/server.crt")}", $"--key-file={File("etcd/server.key")}", $"--trusted-ca-file={File("etcd/ca.crt")}",
            $"--peer-cert-file={File("etcd/peer.crt")}", $"--peer-key-file={File("etcd/peer.key")}", $"--peer-trusted-ca-file={File("etcd/ca.crt")}",
            "--client-cert-auth=true", "--peer-client-cert-auth=true", "--feature-gates=InitialCorruptCheck=true", "--snapshot-count=10000",
            "--watch-progress-notify-interval=5s");
        // Secrets and config maps are read and watched in the store itself, and not in the cache that other objects have.
        Launch("kube-apiserver",
            $"--etcd-servers={_server.Url}", $"--etcd-cafile={File("etcd/ca.crt")}", $"--etcd-certfile={File("apiserver-etcd-client.crt")}",
            $"--etcd-keyfile={File("apiserver-etcd-client.key")}", "--event-ttl=10s", "--watch-cache-sizes=configmaps#0,secrets#0",
            "--bind-address=127.0.0.1", $"--secure-port={_port}", "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
            "--service-cluster-ip-range=10.96.0.0/16", "--authorization-mode=RBAC",
            $"--client-ca-file={File("ca.crt")}", $"--tls-cert-file={File("apiserver.crt")}", $"--tls-private-key-file={File("apiserver.key")}",
            "--service-account-issuer=https://kubernetes.default.svc", $"--service-account-key-file={File("sa.pub")}",
            $"--service-account-signing-key-file={File("sa.key")}");
        await UntilAsync("get --raw /readyz", output => output == "ok");
        Launch("kube-controller-manager",
            $"--kubeconfig={File("super-admin.conf")}", "--secure-port=0", "--leader-elect=false", $"--flex-volume-plugin-dir={_files.Path}",
            $"--service-account-private-key-file={File("sa.key")}", $"--root-ca-file={File("ca.crt")}");
    }

    private void Launch(string name, params string[] flags)
    {
        ProcessStartInfo start = Tool(name);
        foreach (string flag in flags)
            start.ArgumentList.Add(flag);
        _programs.Add(Programs.Launch(start, _log));
    }

    private async Task MakeCertificatesAsync()
    {
        (int _, string version) = await Programs.RunAsync(Tool("kubeadm"), ["version", "--output=short"]);
        // The address stands in certificates alone; nobody asks it.
        await System.IO.File.WriteAllTextAsync(File("kubeadm.yaml"), $$"""
            apiVersion: kubeadm.k8s.io/v1beta4
            kind: InitConfiguration
            localAPIEndpoint: { advertiseAddress: 192.0.2.1 }
            nodeRegistration: { name: test, criSocket: unix:///none }
            ---
            apiVersion: kubeadm.k8s.io/v1beta4
            kind: ClusterConfiguration
            kubernetesVersion: {{version.Trim()}}
            certificatesDir: {{_files.Path}}
            controlPlaneEndpoint: 127.0.0.1:{{_port}}
            """);
        foreach (string phase in (string[])["certs all", $"kubeconfig super-admin --kubeconfig-dir={_files.Path}"])
        {
            (int exitCode, string output) =
                await Programs.RunAsync(Tool("kubeadm"), ["init", "phase", .. phase.Split(' '), $"--config={File("kubeadm.yaml")}"]);
            Assert.True(exitCode == 0, output);
        }
    }
}
