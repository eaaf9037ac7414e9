using System.Net;
using System.Net.Sockets;
using RaftKv.Raft;
using RaftKv.Tests.Support;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Tests;

/// <summary>Three members in one process, over real sockets and real files.</summary>
public sealed class ThreeMembersTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact(Timeout = 900_000)]
    public async Task Every_member_accepts_writes_and_reads_the_writes_of_the_others()
    {
        await using Trio trio = await Trio.OpenAsync();

        for (int i = 0; i < 30; i++)
        {
            PutResult put = await trio.Stores[i % 3].PutAsync("k", $"{i}", cancellationToken: Cancel);
            KeyValue? read = await trio.Stores[(i + 1) % 3].GetAsync("k", cancellationToken: Cancel);
            Assert.Equal(($"{i}", put.Revision), (read!.ValueText, read.ModRevision));
        }
    }

    [Long]
    [Fact(Timeout = 900_000)]
    public async Task A_watch_on_a_follower_sees_every_revision_across_a_leader_change()
    {
        const int Puts = 300;
        await using Trio trio = await Trio.OpenAsync(tickInterval: Trio.UsualTick);
        int leader = await trio.UntilLeaderAsync();
        int follower = (leader + 1) % 3;
        Task<List<long>> watching = RevisionsAsync(trio.Stores[follower], Puts);

        for (int i = 0; i < Puts; i++)
        {
            if (i == Puts / 2)
                await trio.Stores[leader].DisposeAsync();
            await PutOnceAsync(trio.Stores[follower], $"k{i}");
        }

        Assert.Equal(Enumerable.Range(2, Puts).Select(revision => (long)revision), await watching);
    }

    [Long]
    [Fact(Timeout = 900_000)]
    public async Task A_member_that_is_behind_the_log_gets_a_snapshot_and_its_watches_miss_nothing()
    {
        const int Puts = 10_000;
        string value = new('v', 200);
        await using Trio trio = await Trio.OpenAsync(logBytesKeptMax: 0, tickInterval: Trio.UsualTick);
        int leader = await trio.UntilLeaderAsync();
        KeyValueStore writer = trio.Stores[leader];
        int behind = (leader + 1) % 3;
        await writer.PutAsync("first", "1", cancellationToken: Cancel);
        await trio.Stores[behind].DisposeAsync();
        for (int i = 0; i < Puts; i += 500)
            await Task.WhenAll(Enumerable.Range(i, 500).Select(n => writer.PutAsync($"k{n}", value, cancellationToken: Cancel).AsTask()));
        // Checkpoints, and giving up what they hold, come after the answers.
        foreach (int location in Enumerable.Range(0, 3).Where(location => location != behind))
            await trio.UntilLogIsShorterAsync(location, Puts);

        await trio.ReopenAsync(behind);
        Task<List<long>> watching = RevisionsAsync(trio.Stores[behind], Puts + 1);
        KeyValue? read = await trio.Stores[behind].GetAsync($"k{Puts - 1}", cancellationToken: Cancel);

        Assert.Equal(value, read!.ValueText);
        Assert.Equal(Enumerable.Range(2, Puts + 1).Select(revision => (long)revision), await watching);
        Assert.Contains(trio.Log.Lines, line => line.Contains("installed a snapshot from another member", StringComparison.Ordinal));
    }

    [Long]
    [Fact(Timeout = 900_000)]
    public async Task After_a_leadership_transfer_every_member_accepts_writes()
    {
        await using Trio trio = await Trio.OpenAsync(tickInterval: Trio.UsualTick);

        await trio.MoveLeaderAsync();

        for (int i = 0; i < 3; i++)
            await PutOnceAsync(trio.Stores[i], "after", version: i + 1);
        Assert.Equal(4, (await trio.Stores[0].GetAsync("after", cancellationToken: Cancel))!.ModRevision);
    }

    [Fact(Timeout = 900_000)]
    public async Task A_restarted_member_catches_up_and_has_the_same_hash()
    {
        await using Trio trio = await Trio.OpenAsync();
        await trio.Stores[0].PutAsync("before", "1", cancellationToken: Cancel);
        await trio.Stores[2].DisposeAsync();
        long last = await PutOnceAsync(trio.Stores[0], "while away");

        await trio.ReopenAsync(2);
        KeyValue? read = await trio.Stores[2].GetAsync("while away", cancellationToken: Cancel);

        Assert.Equal(last, read!.ModRevision);
        Assert.Equal(trio.Stores[0].Hash(last), trio.Stores[2].Hash(last));
    }

    // A fail-over may leave a write unknown; with the compare of a version that nobody else writes it happens once, however often it is made.
    private static async Task<long> PutOnceAsync(KeyValueStore store, string key, long version = 1)
    {
        Transaction put = Transaction
            .When(Compare.Version(key).Equal(version - 1))
            .Then(Operation.Put(key, key))
            .Else(Operation.Get(key));
        TransactionResult done = await Patient.QueryAsync(() => store.TransactAsync(put, Cancel));
        return done.Succeeded ? done.Revision : ((RangeResult)done.Results[0]).Items[0].ModRevision;
    }

    private static async Task<List<long>> RevisionsAsync(KeyValueStore store, int count)
    {
        List<long> revisions = [];
        await foreach (WatchBatch batch in store.WatchAsync(KeyRange.All, new WatchOptions { FromRevision = 2 }, Cancel))
        {
            revisions.AddRange(batch.Events.Select(change => change.Revision));
            if (revisions.Count >= count)
                break;
        }
        return revisions;
    }
}
