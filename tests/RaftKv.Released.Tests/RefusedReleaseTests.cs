using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.Logging;
using RaftKv.Client;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;
using Member = System.Func<string, System.Threading.Tasks.Task<string?>>;

namespace RaftKv.Released.Tests;

/// <summary>Members of release 0.9 and of this build refuse each other with the remedy, and neither changes the other's cluster.</summary>
[External]
public sealed class RefusedReleaseTests : IAsyncDisposable
{
    private const string Remedy = "Run 0.10 on all members";
    private const string Secret = "5f0c9d2e7b8a41c3a6e1d4b7f2093c58";
    private const int CannotSendEvent = 21;
    private const int RefusedEvent = 23;

    private readonly string _oldProgram = Requires.Release(ReleaseManifest.Refused);
    private readonly TemporaryFolder _folder = new();
    private readonly IPEndPoint[] _addresses = [.. FreePorts.Pick(3)];
    private readonly LineLogger[] _logs = [new(), new(), new()];
    private readonly Dictionary<int, Member> _members = [];

    private LibraryContext Old => field ??= new LibraryContext(Path.GetDirectoryName(_oldProgram)!);

    /// <summary>Starts a member through the released API only.</summary>
    /// <returns>A function that takes <c>put KEY</c>, <c>local keys</c>, <c>members</c>, <c>leader</c> or <c>stop</c>.</returns>
    public static async Task<Member> OpenAsync(
        string directory, int member, IPEndPoint[] addresses, string setup, string secret, ILoggerFactory log)
    {
        string? peers = setup switch
        {
            "sole peer" or "new peer" => $"{addresses[0]},{addresses[1]}",
            "new peer that finds only itself" => $"{addresses[member]}",
            _ => null,
        };
        int listedCount = setup switch { "listed" => 3, "sole member" => 1, _ => 0 };
        KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = Path.Combine(directory, $"{member}"),
            NodeId = new NodeId(peers is null ? member + 1 : 1),
            Listen = addresses[member],
            Members = addresses.Take(listedCount).Index().ToDictionary(one => new NodeId(one.Index + 1), one => (EndPoint)one.Item),
            JoinThrough = setup == "joiner" ? addresses[0] : null,
            Peers = peers,
            Voters = setup is "sole peer" or "new peer" ? 1 : 3,
            SharedSecret = secret.Length > 0 ? secret : null,
            LoggerFactory = log,
            LogSegmentBytes = 1 << 20,
            RequestTimeout = TimeSpan.FromMinutes(1),
        });
        return async request =>
        {
            switch (request.Split(' '))
            {
                case ["put", var key]:
                    return $"{(await store.PutAsync(key, "")).Revision}";
                case ["local", _]:
                    RangeResult range = await store.RangeAsync(KeyRange.All, new RangeOptions { Serializable = true });
                    return string.Join(' ', range.Items.Select(static pair => pair.KeyText));
                case ["members"]:
                    return $"{store.Members.List().Count}";
                case ["leader"]:
                    return store.Leader?.ToString();
                default:
                    await store.DisposeAsync();
                    return null;
            }
        };
    }

    [Theory, Slow]
    [InlineData(true, "")]
    [InlineData(true, Secret)]
    [InlineData(false, "")]
    [InlineData(false, Secret)]
    public async Task The_quorum_serves_without_a_refused_member_which_catches_up_under_0_10(bool isQuorumOld, string secret)
    {
        await StartListedAsync(Old, secret, 0, 1, 2);
        await _members[2]("put before");
        await StopAsync(0, 1, 2);

        await StartListedAsync(isQuorumOld ? Old : null, secret, 0, 1);
        await StartListedAsync(isQuorumOld ? null : Old, secret, 2);
        await _members[0]("put beside");
        (LineLogger current, LineLogger old) = isQuorumOld ? (_logs[2], _logs[0]) : (_logs[0], _logs[2]);
        await UntilOrLeaderAsync(2, () => HasRemedy(current, CannotSendEvent) && HasRemedy(current, RefusedEvent) && HasRemedy(old, CannotSendEvent));
        await _members[1]("put refused");
        Assert.Null(await _members[2]("leader"));

        await StopAsync(2);
        await StartListedAsync(MixedObjectTests.BridgeRelease(), secret, 2);
        await _members[2]("put rolled");
        Assert.Equal("before beside refused rolled", await _members[2]("local keys"));
    }

    [Theory, Slow]
    [InlineData(true, "")]
    [InlineData(false, Secret)]
    public async Task Empty_members_bootstrap_no_cluster_beside_a_refused_member_that_has_the_data(bool isSurvivorOld, string secret)
    {
        await StartListedAsync(Old, secret, 0, 1, 2);
        await _members[2]("put before");
        await StopAsync(0, 1, 2);
        Directory.Delete(Path.Combine(_folder.Path, "0"), recursive: true);
        Directory.Delete(Path.Combine(_folder.Path, "1"), recursive: true);

        await StartListedAsync(isSurvivorOld ? Old : null, secret, 2);
        await StartListedAsync(isSurvivorOld ? null : Old, secret, 0, 1);

        await UntilLoggedAsync(0, "because member 3 has one");
        await UntilLoggedAsync(1, "because member 3 has one");
        await Until.True(() => HasRemedy(_logs[0], CannotSendEvent), "the remedy is logged");
    }

    [Theory, Slow]
    [InlineData(true, "")]
    [InlineData(true, Secret)]
    [InlineData(false, "")]
    [InlineData(false, Secret)]
    public async Task A_joiner_is_not_added(bool isClusterOld, string secret)
    {
        await StartAsync(isClusterOld ? Old : null, 0, "sole member", secret);
        await _members[0]("put before");

        await StartAsync(isClusterOld ? null : Old, 1, "joiner", secret);

        await UntilOrLeaderAsync(1, () => _logs[1].Warnings.Any(static line => line.Text.Contains(Remedy, StringComparison.Ordinal)));
        await _members[0]("put beside");
        Assert.Equal("1", await _members[0]("members"));
    }

    [Theory, Slow]
    [InlineData(true, "new peer", "")]
    [InlineData(false, "new peer", Secret)]
    [InlineData(true, "new peer that finds only itself", Secret)]
    [InlineData(false, "new peer that finds only itself", "")]
    public async Task A_new_replica_with_Peers_neither_joins_nor_bootstraps(bool isClusterOld, string setup, string secret)
    {
        // A bootstrap needs every listed address to respond, so the first replica starts with its own address only.
        LibraryContext? cluster = isClusterOld ? Old : null;
        _members[0] = await CallStartAsync(cluster, 0, [_addresses[0], _addresses[0]], "sole peer", secret);
        await _members[0]("put before");
        await StopAsync(0);
        await StartAsync(cluster, 0, "sole peer", secret);
        await _members[0]("put again");

        await StartAsync(isClusterOld ? null : Old, 1, setup, secret);

        await UntilLoggedAsync(1, $"cannot bootstrap a cluster until these respond: {_addresses[0]}");
        await UntilLoggedAsync(1, Remedy);
        Assert.Equal("1", await _members[0]("members"));
    }

    [Fact, Slow]
    public async Task A_member_behind_a_custom_transport_is_refused()
    {
        ConcurrentDictionary<long, Action<long, long?, byte[]>> network = new();
        for (int member = 1; member <= 2; member++)
        {
            _members[member] = await Old.Call<Task<Member>>(
                typeof(TransportReplica), nameof(TransportReplica.StartAsync), _folder.Path, (long)member, network, _logs[member]);
        }
        Assert.Equal("done", await _members[1]("before"));

        _members[0] = await TransportReplica.StartAsync(_folder.Path, 3, network, _logs[0]);

        await Until.True(async () => HasRemedy(_logs[0], RefusedEvent) || await _members[0]("ready") is not null, "the member is refused");
        Assert.Equal("done", await _members[2]("beside"));
        Assert.Null(await _members[0]("ready"));
    }

    [Fact, Slow]
    public async Task Servers_log_the_remedy_on_both_sides_and_the_quorum_serves()
    {
        string cluster = string.Join(',', _addresses.Select(static (address, at) => $"m{at}=http://{address}"));
        ServerProcess Begin(string program, int member) => ServerProcess.Begin(
            program, Path.Combine(_folder.Path, $"m{member}"), ServerProcess.FreeUrl(), $"--name=m{member}", $"--initial-cluster={cluster}",
            $"--listen-peer-urls=http://{_addresses[member]}", $"--initial-advertise-peer-urls=http://{_addresses[member]}");

        await using ServerProcess first = Begin(ServerProcess.RaftKv, 0), second = Begin(ServerProcess.RaftKv, 1), old = Begin(_oldProgram, 2);

        await Until.True(() => (Logs(first, Remedy) && Logs(old, Remedy)) || Logs(old, "ready to serve"), "the servers refuse each other");
        await using RaftKvClient client = first.Connect();
        await client.PutAsync("key", "value");
        Assert.False(Logs(old, "ready to serve"), old.Log);

        static bool Logs(ServerProcess server, string text) => server.Log.Contains(text, StringComparison.Ordinal);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync([.. _members.Keys]);
        _folder.Dispose();
    }

    private static bool HasRemedy(LineLogger log, int eventId) =>
        log.LinesOf(eventId).Any(static line => line.Contains(Remedy, StringComparison.Ordinal));

    // A member that has a leader was admitted, or has bootstrapped a second cluster.
    private async Task UntilOrLeaderAsync(int member, Func<bool> condition)
    {
        await Until.True(async () => condition() || await _members[member]("leader") is not null, $"member {member} is refused");
        Assert.Null(await _members[member]("leader"));
    }

    private Task UntilLoggedAsync(int member, string text) =>
        UntilOrLeaderAsync(member, () => _logs[member].Lines.Any(line => line.Contains(text, StringComparison.Ordinal)));

    private async Task StartListedAsync(LibraryContext? release, string secret, params int[] members)
    {
        foreach (int member in members)
            await StartAsync(release, member, "listed", secret);
    }

    private async Task StartAsync(LibraryContext? release, int member, string setup, string secret) =>
        _members[member] = await CallStartAsync(release, member, _addresses, setup, secret);

    private Task<Member> CallStartAsync(LibraryContext? release, int member, IPEndPoint[] addresses, string setup, string secret) => release is null
        ? OpenAsync(_folder.Path, member, addresses, setup, secret, _logs[member])
        : release.Call<Task<Member>>(typeof(RefusedReleaseTests), nameof(OpenAsync), _folder.Path, member, addresses, setup, secret, _logs[member]);

    private Task StopAsync(params int[] members) =>
        Task.WhenAll(members.Select(member => _members.Remove(member, out Member? running) ? running("stop") : Task.CompletedTask));
}
