using System.Diagnostics;

namespace RaftKv.Tests.Network;

/// <summary>Pods behind a headless service, which shows the hosts of those that were started and not withdrawn.</summary>
internal sealed class Deployment(TestNetwork network, string name, bool usesHttpPort = false)
{
    private readonly List<TestHost> _published = [];
    private int _added;

    /// <summary>The program that pods run from now on.</summary>
    public string Program { get; set; } = Environment.GetEnvironmentVariable("RAFTKV_PEERS_APP") ?? CurrentProgram;

    /// <summary>The setting <c>Peers</c>; by default the service.</summary>
    public string Peers { get; init; } = $"{name}:{PortOf(usesHttpPort)}";

    /// <summary>More settings for every pod.</summary>
    public string[] Arguments { get; init; } = [];

    /// <summary>Whether the volume is the content root, and <c>DataDirectory</c> is not set.</summary>
    public bool UsesDefaultDirectories { get; init; }

    public static string CurrentProgram => Path.Combine(AppContext.BaseDirectory, "RaftKv.PeersApp.dll");

    public string VolumeOf(string pod) => Path.Combine(network.Folder, name, pod);

    /// <summary>Adds hosts whose names have no ordinal.</summary>
    public TestHost[] AddHosts(int count) => [.. Enumerable.Range(0, count).Select(_ => network.AddHost($"{name}-x{_added++}"))];

    /// <summary>Starts a pod on each host, and waits until all are ready.</summary>
    public async Task<Pod[]> StartAsync(params TestHost[] hosts)
    {
        Pod[] pods = [.. hosts.Select(host => Start(host))];
        await Task.WhenAll(pods.Select(static pod => pod.ReadyAsync()));
        return pods;
    }

    /// <summary>Starts a pod, by default on the volume with its host's name.</summary>
    public Pod Start(TestHost host, string? volume = null, params string[] arguments)
    {
        _published.Add(host);
        Publish();
        string path = VolumeOf(volume ?? host.Name);
        ProcessStartInfo start = new("dotnet",
        [
            Program, $"--urls=http://*:{Pod.HttpPort}", $"--UseHttpPort={usesHttpPort}", $"--RaftKv:Peers={Peers}",
            "--RaftKv:SharedSecret=the secret of the shop's replicas",
            UsesDefaultDirectories ? $"--contentRoot={Directory.CreateDirectory(path).FullName}" : $"--RaftKv:DataDirectory={path}",
            "--Logging:LogLevel:Microsoft.AspNetCore=None", "--Logging:Console:FormatterName=simple",
            "--Logging:Console:FormatterOptions:SingleLine=true", "--Logging:Console:FormatterOptions:TimestampFormat=mm:ss.fff ",
            .. Arguments, .. arguments,
        ])
        { WorkingDirectory = AppContext.BaseDirectory };
        return new Pod(network, host, host.Start(start));
    }

    /// <summary>Sends SIGTERM to all at once, and withdraws their addresses when they have exited.</summary>
    public async Task StopAsync(params Pod[] pods)
    {
        Assert.All(await Task.WhenAll(pods.Select(static pod => pod.Process.StopAsync()).ToArray()), static code => Assert.Equal(0, code));
        Withdraw(pods);
    }

    /// <summary>Sends SIGKILL, and withdraws the addresses.</summary>
    public async Task KillAsync(params Pod[] pods)
    {
        await Task.WhenAll(pods.Select(static pod => pod.Process.KillAsync()));
        Withdraw(pods);
    }

    /// <summary>Waits until every pod has exactly the pods as members, each at its host's address.</summary>
    public Task UntilRecordedAsync(params Pod[] pods) => Task.WhenAll(pods.Select(pod => pod.UntilAsync(
        status => status.Members.Select(static member => member.Address).Order()
            .SequenceEqual(pods.Select(one => $"{one.Host.Address}:{PortOf(usesHttpPort)}").Order()),
        "all are recorded at their hosts' addresses")));

    private static int PortOf(bool usesHttpPort) => usesHttpPort ? Pod.HttpPort : 7001;

    private void Withdraw(Pod[] pods)
    {
        _published.RemoveAll(host => pods.Any(pod => pod.Host == host));
        Publish();
    }

    private void Publish() => network.SetName(name, _published.Select(static host => host.Address));
}
