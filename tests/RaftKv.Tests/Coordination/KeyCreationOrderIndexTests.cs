using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Coordination;

/// <summary>A member finds a waiter's predecessor without scanning the wait queue.</summary>
public sealed class KeyCreationOrderIndexTests
{
    private static readonly KeyRange Queue = KeyRange.Prefix("q/");

    [Fact]
    public void The_index_returns_what_a_scan_returns() => Rounds.Run(10, random =>
    {
        using KeyValueStateMachine machine = new(new SimulatedDisk(random).Root, new MvccOptions { CacheBytes = 4 << 20 });
        KeyCreationOrderIndex index = new();
        (long position, int served) = (0, 0);
        for (int step = 0; step < 100; step++)
        {
            using MvccReadTransaction older = machine.Store.BeginRead();
            for (int i = step == 0 || random.Chance(0.03) ? 300 : random.Next(4); i > 0; i--)
            {
                Command command = new(
                    new LogPosition(new Term(1), new LogIndex(++position)),
                    CommandCodec.Encode(Draw(random, machine.Store.Revision)), MachineFormat.Fourth);
                machine.Apply([command], new CollectedResults(1));
            }
            using MvccReadTransaction newer = machine.Store.BeginRead();
            foreach (MvccReadTransaction snapshot in (MvccReadTransaction[])[newer, older])
            {
                RangeQuery query = MvccQueryAdapter.CreateRangeQuery(Queue, new RangeOptions
                {
                    SortBy = SortBy.CreateRevision,
                    Descending = random.Chance(0.5),
                    Limit = 1 + random.Next(20),
                    KeysOnly = random.Chance(0.5),
                    CreateRevisionMin = random.Chance(0.7) ? 0 : random.Next(snapshot.Revision + 5),
                    CreateRevisionMax = random.Chance(0.3) ? 0 : random.Next(snapshot.Revision + 5),
                });
                if (index.TryReadRange(snapshot, query) is not { } found)
                    continue;
                Assert.Equal(Describe(snapshot.Range(query)), Describe(found));
                served++;
            }
        }
        Assert.True(served >= 100);
    });

    [Theory]
    [InlineData(300)]
    [InlineData(3000)]
    public async Task Each_new_waiter_visits_two_index_entries_regardless_of_queue_length(int length)
    {
        await using OneMember member = await OneMember.OpenAsync();
        KeyValueStore store = member.Store;
        await Task.WhenAll(Enumerable.Range(0, length).Select(number => store.PutAsync($"q/{number}", "").AsTask()));
        RangeOptions newest = new() { SortBy = SortBy.CreateRevision, Descending = true, Limit = 2 };
        await store.RangeAsync(Queue, newest);

        for (int waiter = 0; waiter < 10; waiter++)
        {
            await store.TransactAsync(Transaction.Always(Operation.Put($"q/new{waiter}", ""), Operation.Delete($"q/{waiter}")));
            // The etcd API serves sorted reads as transactions.
            RangeResult found = waiter % 2 == 0
                ? await store.RangeAsync(Queue, newest)
                : (RangeResult)(await store.TransactAsync(Transaction.Always(Operation.Range(Queue, newest)))).Results[0];

            Assert.Equal($"q/new{waiter}", found.Items[0].KeyText);
            Assert.Equal(length + (2 * (waiter + 1)), store.Reader.CreationOrderIndex.VisitedKeyAndChangeCount);
        }
    }

    private static StoreCommand Draw(SplittableRandom random, long revision)
    {
        string key = $"{(random.Chance(0.9) ? "q" : "r")}/{random.Next(200)}";
        return random.Chance(0.02) ? new CompactCommand(revision) : new OperationCommand(random.Chance(0.2)
            ? Operation.Delete(key)
            : Operation.Nested(Transaction.Always(Operation.Put(key + "b", $"{revision}"), Operation.Put(key, $"{revision}"))));
    }

    private static string Describe(Storage.Mvcc.RangeResult found) => $"{found.Count} {found.More} "
        + string.Join(' ', found.Items.Select(MvccQueryAdapter.ToPair).Select(static pair => $"{pair.KeyText}={pair.ValueText}@{pair.ModRevision}"));
}
