using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using RaftKv.Node;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests.Nodes;

/// <summary>Three web applications in one content root. They use Peers over their HTTP ports, or Members over separate ports.</summary>
internal sealed class TallyCluster(bool usesHttpPort) : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly IPEndPoint[] _ports = [.. FreePorts.Pick(3)];
    private readonly Dictionary<int, WebApplication> _replicas = [];

    public Func<int, Tally> CreateMachine { get; init; } = static _ => new Tally();

    public Action<RaftNodeBuilder>? AddFeatures { get; init; }

    public IConfiguration? Settings { get; init; }

    public IEnumerable<WebApplication> Replicas => _replicas.Values;

    public WebApplication this[int index] => _replicas[index];

    public async Task StartAsync(int index, byte[]? backup = null)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(TestHost.InDevelopment(_folder));
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(usesHttpPort ? _ports[index] : new(IPAddress.Loopback, 0)));
        string peers = string.Join(',', _ports.AsEnumerable());
        builder.Configuration.AddInMemoryCollection(usesHttpPort
            ? TallyHosts.Settings(("Peers", peers), ("SharedSecret", "the secret of the nodes"))
            : TallyHosts.Settings(("Members", $"1={_ports[0]},2={_ports[1]},3={_ports[2]}"), ("NodeId", $"{index + 1}")));
        builder.Configuration.AddInMemoryCollection(new Dictionary<string, string?>
        {
            ["RaftKv:Peers"] = peers, ["RaftKv:SharedSecret"] = "the secret of the stores",
            ["RaftKv:RequestTimeout"] = TestHost.RequestTime, ["RaftKv:LogSegmentBytes"] = "65536",
        });
        if (Settings is not null)
            builder.Configuration.AddConfiguration(Settings);
        RaftNodeBuilder node =
            builder.AddRaftNode((_, _) => CreateMachine(index), static options => options.AttestationInterval = TimeSpan.FromMilliseconds(500));
        if (usesHttpPort)
            node.UseHttpPort();
        AddFeatures?.Invoke(node);
        WebApplication replica = _replicas[index] = builder.Build();
        if (backup is not null)
            ClusterRecovery.Restore(replica.GetTally().Options, new MemoryStream(backup), static _ => new Tally());
        await replica.StartAsync();
    }

    public async Task StartAllAsync(byte[]? backup = null)
    {
        for (int index = 0; index < 3; index++)
            await StartAsync(index, usesHttpPort && index > 0 ? null : backup);
        await WaitForVotersAsync();
    }

    public async Task WaitForVotersAsync()
    {
        foreach (WebApplication replica in Replicas)
        {
            RaftNode node = await replica.GetTally().GetNodeAsync();
            await Until.True(() => node.Members.List().Count(static member => member.Kind == MemberKind.Voter) == 3, "there are three voters");
            await replica.WaitUntilHealthyAsync("ready");
        }
    }

    public Task StopAsync(int index)
    {
        WebApplication replica = _replicas[index];
        _replicas.Remove(index);
        return Task.Run(async () =>
        {
            await replica.StopAsync();
            await replica.DisposeAsync();
        });
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_replicas.Keys.ToArray().Select(StopAsync));
        _folder.Dispose();
    }
}
