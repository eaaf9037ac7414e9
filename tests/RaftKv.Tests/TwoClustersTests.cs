using System.Net;
using System.Text.RegularExpressions;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Tests;

/// <summary>Source: docs/internals/members.md, one cluster, one identity: members that come back with empty directories, over real sockets.</summary>
public sealed class TwoClustersTests : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly LineLogger _log = new();
    private readonly Dictionary<NodeId, EndPoint> _members = [];
    private readonly Dictionary<int, KeyValueStore> _stores = [];
    private readonly Dictionary<int, string> _names = [];

    public TwoClustersTests()
    {
        foreach (IPEndPoint address in FreePorts.Pick(3))
            _members.Add(new NodeId(_members.Count + 1), address);
    }

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Two_empty_members_wait_and_name_the_survivor_even_if_it_has_removed_them(bool wereRemoved)
    {
        await FoundAsync(1, 2, 3);
        await _stores[1].PutAsync("key", "value");
        foreach (int member in wereRemoved ? [2, 3] : (int[])[])
            await _stores[1].Members.RemoveAsync(new NodeId(member));
        await EmptyAsync(2, 3);
        await Until.True(() => wereRemoved || _stores[1].Leader is null, "the survivor knows that it is alone");

        await OpenAsync(2, 3);

        await Until.True(() => Reported(33, "Node 2,").Length > 0 && Reported(33, "Node 3,").Length > 0, "both say why they wait");

        // The advice is added when a member has heard that the other is empty too, which may be after its first message.
        await Until.True(
            () => ((int[])[2, 3]).All(member => _stores[member].Status.NotReadyReason!.Contains("stop member 1, recover", StringComparison.Ordinal)),
            "both advise a recovery from the survivor");
        Assert.All((int[])[2, 3], member => Assert.Equal(LogIndex.Zero, _stores[member].Status.Committed));
    }

    [Long]
    [Fact]
    public async Task Two_empty_members_do_not_bootstrap_beside_a_survivor_recovered_under_a_new_name()
    {
        await FoundAsync(1, 2, 3);
        await EmptyAsync(2, 3);
        await _stores[1].DisposeAsync();
        StoreRecovery.ForceNewCluster(DirectoryOf(1), _names[1] = "recovered");
        await OpenAsync(1);
        await _stores[1].PutAsync("key", "value");

        await OpenAsync(2, 3);

        await Until.True(() => Reported(33, "Node 2,").Length > 0 && Reported(33, "Node 3,").Length > 0, "both say why they wait");
        Assert.All((int[])[2, 3], member => Assert.Equal(LogIndex.Zero, _stores[member].Status.Committed));
    }

    [Long]
    [Fact]
    public async Task An_empty_member_with_a_wrong_cluster_name_does_not_block_the_bootstrap()
    {
        _names[1] = "mistyped";
        await OpenAsync(1);
        await FoundAsync(2, 3);
        Assert.False(_stores[1].Status.IsReady);
    }

    [Long]
    [Fact]
    public async Task Two_clusters_that_meet_are_reported_on_both_sides_with_ages_and_revisions()
    {
        await FoundAsync(1, 2, 3);
        for (int i = 0; i < 6; i++)
            await _stores[1].PutAsync("key", "value");
        await EmptyAsync(2, 3);
        await _stores[1].DisposeAsync();
        DateTime bootstrapped = new(2020, 2, 3, 4, 5, 6, DateTimeKind.Utc);
        File.SetLastWriteTimeUtc(Path.Combine(DirectoryOf(1), "identity"), bootstrapped);
        await FoundAsync(2, 3);
        await _stores[2].PutAsync("key", "another");

        await OpenAsync(1);

        const string Both = @"member 1 is at revision 7 and \d+ days old \(since 2020-02-03 04:05:06Z\), member 2 is at revision 2 and .* old";
        foreach (string side in (string[])["Node 1 ", "Node 2 "])
            await Until.True(() => Reported(34, side).Any(line => Regex.IsMatch(line, Both)), $"{side}reports both");
        Assert.False(_stores[1].Status.IsReady);
        await Until.True(() => _stores.Values.All(store => store.Status.Conflict is not null), "the status of all shows it");
    }

    public async ValueTask DisposeAsync()
    {
        foreach (KeyValueStore store in _stores.Values)
            await store.DisposeAsync();
        _folder.Dispose();
    }

    private string[] Reported(int eventId, string by) => [.. _log.LinesOf(eventId).Where(line => line.StartsWith(by, StringComparison.Ordinal))];

    private string DirectoryOf(int member) => Path.Combine(_folder.Path, $"{member}");

    // A lease needs the newest format, and the identity comes with that.
    private async Task FoundAsync(params int[] members)
    {
        await OpenAsync(members);
        await Until.True(() => members.All(member => _stores[member].Status.IsReady), "all are ready");
        await _stores[members[0]].Leases.GrantAsync(TimeSpan.FromHours(1));
    }

    private async Task OpenAsync(params int[] members)
    {
        foreach (int member in members)
        {
            _stores[member] = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
            {
                DataDirectory = DirectoryOf(member),
                NodeId = new NodeId(member),
                ClusterId = _names.GetValueOrDefault(member, "orders"),
                Members = _members,
                Listen = (IPEndPoint)_members[new NodeId(member)],
                TickInterval = TimeSpan.FromMilliseconds(50),
                RequestTimeout = OneMember.RequestTime,
                LoggerFactory = _log,
            });
        }
    }

    private async Task EmptyAsync(params int[] members)
    {
        foreach (int member in members)
        {
            await _stores[member].DisposeAsync();
            Directory.Delete(DirectoryOf(member), recursive: true);
        }
    }
}
