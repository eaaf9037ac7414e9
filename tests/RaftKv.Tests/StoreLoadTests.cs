using RaftKv.Housekeeping;
using RaftKv.Images;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests;

/// <summary>Source: <see cref="StoreLoad"/>: a store that goes on with what another system held, and with the end of its log.</summary>
public sealed class StoreLoadTests
{
    private static readonly LogPosition Known = At(10);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_member_bootstraps_from_a_loaded_state_and_applies_the_rest_of_the_log()
    {
        using TemporaryFolder folder = new();
        KeyValueStoreOptions options = new() { DataDirectory = folder.Path, RequestTimeout = OneMember.RequestTime };
        StoreRecovery.Found(options, [], Fill);

        await using KeyValueStore store = await KeyValueStore.OpenAsync(options, Cancel);
        KeyValue first = (await store.GetAsync("a", cancellationToken: Cancel))!;
        Assert.Equal((3, 5, 2), (first.CreateRevision, first.ModRevision, first.Version));
        KeyValue second = (await store.GetAsync("b", cancellationToken: Cancel))!;
        Assert.Equal((8, 9), (second.ModRevision, second.Lease));
        Assert.Equal(TimeSpan.FromHours(1), (await store.Leases.GetAsync(9, false, Cancel))!.TimeToLive);
        Assert.Equal("x"u8.ToArray(), (await store.Records.GetAsync("r", cancellationToken: Cancel))!.Value.ToArray());
        Assert.Equal(4, store.Status.CompactedRevision);
        // The alarm that the log ended with counts for what comes after it.
        Assert.Equal(AlarmKind.NoSpace, Assert.Single(store.Alarms.Current).Kind);
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => store.PutAsync("c", "3", cancellationToken: Cancel).AsTask());
        Assert.Equal(WriteOutcome.NotApplied, refused.Outcome);
    }

    private static (LogPosition Known, Term Term) Fill(StoreLoad load)
    {
        load.Add(new StoredVersion { Key = "a"u8, Value = "1"u8, Revision = 5, Order = 0, CreateRevision = 3, Version = 2 });
        load.EndVersions(7, 4);
        load.BeginUndecided(Known);
        load.SetLeases(At(11), new ImageLease(9, TimeSpan.FromHours(1), TimeSpan.FromHours(1)));
        Assert.True(load.Run(At(12), Operation.Put("b", "2", new PutOptions { Lease = 9 })));
        load.SetRecord(At(13), "r", "x"u8);
        load.Pass(At(14));
        Assert.False(load.EndLease(At(15), 77));
        Assert.False(load.Run(At(16), Operation.Put("c", "3", new PutOptions { Lease = 77 })));
        load.SetAlarm(At(17), new StoreAlarm { Kind = AlarmKind.NoSpace, Member = new NodeId(1), EndsByItself = false }, isOn: true);
        Assert.Equal("x"u8, load.GetRecord("r").Span);
        return (Known, new Term(4));
    }

    private static LogPosition At(long index) => new(new Term(3), new LogIndex(index));
}
