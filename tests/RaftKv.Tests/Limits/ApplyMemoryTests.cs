using System.Text;
using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Limits;

/// <summary>A small command may touch far more than fits memory. Each member must get through it, or all die, and again at each start.</summary>
[Collection(nameof(HeapTests))]
public sealed class ApplyMemoryTests : IDisposable
{
    private const int Megabyte = 1024 * 1024;
    private const long Lease = 7;

    private readonly TemporaryFolder _folder = new();
    private readonly KeyValueStateMachine _machine;
    private long _index;

    public ApplyMemoryTests() => _machine = new KeyValueStateMachine(OsDirectory.Open(_folder.Path), new MvccOptions { CacheBytes = 16 * Megabyte });

    [Long, Slow]
    [Theory]
    [InlineData("revoke")]
    [InlineData("delete")]
    public void Deleting_and_compacting_many_long_keys_uses_bounded_memory(string how)
    {
        const int Keys = 2000;
        Apply(new GrantLeaseCommand(Lease, 60_000));
        for (int i = 0; i < Keys; i += 100)
            Apply([.. Enumerable.Range(i, 100).Select(key => Put($"{key:D5}".PadRight(16_000, 'k'), 1, Lease))]);
        HeapPeak heap = new();
        int calls = 0;
        bool SampleHeap()
        {
            if (++calls % 100 == 2)
                heap.Inspect();
            return false;
        }
        _machine.ApplyOptions = new() { HasCloseTimedOut = SampleHeap };

        Apply(how == "revoke" ? new RevokeLeaseCommand(Lease) : new OperationCommand(Operation.Delete(KeyRange.All)));
        Apply(Put("one more", 1));
        Apply(new CompactCommand(_machine.Store.Revision));
        while (_machine.Store.CompactionPending)
            _machine.Store.Tidy(stepsMax: 100_000);

        heap.Inspect();
        Assert.InRange(heap.Growth, 0, 8 * Megabyte);
        using MvccReadTransaction view = _machine.Store.BeginRead();
        Assert.Equal(1, view.Range(new RangeQuery { Key = new byte[1], RangeEnd = new byte[1], CountOnly = true }).Count);
        Assert.Equal(2 + Keys + 1, view.Revision);
    }

    [Long]
    [Theory]
    [InlineData(SortBy.ModRevision)]
    [InlineData(SortBy.Key)]
    public void A_sorted_range_with_a_limit_reads_a_bounded_number_of_values(SortBy order)
    {
        for (int i = 0; i < 60; i++)
            Apply(Put($"k{i:D2}", Megabyte));
        Operation newest = Operation.Range(KeyRange.All, new RangeOptions { SortBy = order, Descending = true, Limit = 1 });
        long before = GC.GetAllocatedBytesForCurrentThread();

        StoreResult result = Apply(new OperationCommand(Operation.Nested(Transaction.Always(newest, Operation.Delete("none")))))[0];

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 24 * Megabyte);
        KeyValue found = Assert.Single(((RangeResult)((TransactionResult)result.Operation!).Results[0]).Items);
        Assert.Equal(("k59", Megabyte), (found.KeyText, found.Value.Length));
    }

    [Fact]
    public void Sorting_by_value_works_when_the_values_do_not_fit_in_memory()
    {
        for (int i = 0; i < 24; i++)
            Apply(new OperationCommand(Operation.Put(Encoding.UTF8.GetBytes($"k{i:D2}"), Enumerable.Repeat((byte)(i * 7 % 24), Megabyte).ToArray())));
        using MvccReadTransaction view = _machine.Store.BeginRead();

        var sorted = view.Range(new RangeQuery { Key = new byte[1], RangeEnd = new byte[1], Target = RangeTarget.Value, KeysOnly = true });

        Assert.Equal(Enumerable.Range(0, 24).OrderBy(i => i * 7 % 24).Select(i => $"k{i:D2}"), sorted.Items.Select(item => Name(item.Key)));
    }

    [Fact]
    public void A_batch_applies_all_commands_but_builds_responses_only_up_to_its_size_limit()
    {
        Apply(Put("k", Megabyte));
        _machine.ApplyOptions = new() { ResponseBytesMax = 3 * Megabyte };
        PutOptions withPrevious = new() { ReturnPrevious = true };
        StoreCommand put = new OperationCommand(Operation.Put("k"u8.ToArray(), new byte[Megabyte], withPrevious));

        CollectedResults results = Apply([.. Enumerable.Repeat(put, 10)]);

        Assert.Equal(3, Enumerable.Range(0, 10).Count(i => results[i].Status == StoreCommandStatus.Applied));
        Assert.Equal((StoreCommandStatus.AppliedWithoutResponse, 12), (results[9].Status, _machine.Store.Revision));
    }

    public void Dispose()
    {
        _machine.Dispose();
        _folder.Dispose();
    }

    private static string Name(ReadOnlyMemory<byte> key) => Encoding.UTF8.GetString(key.Span);

    private static OperationCommand Put(string key, int valueBytes, long lease = 0) =>
        new(Operation.Put(Encoding.UTF8.GetBytes(key), new byte[valueBytes], new PutOptions { Lease = lease }));

    private CollectedResults Apply(params StoreCommand[] commands)
    {
        CollectedResults results = new(commands.Length);
        _machine.Apply(
            [.. commands.Select(command =>
                new Command(new LogPosition(new Term(1), new LogIndex(++_index)), CommandCodec.Encode(command), MachineFormat.Newest))],
            results);
        return results;
    }
}
