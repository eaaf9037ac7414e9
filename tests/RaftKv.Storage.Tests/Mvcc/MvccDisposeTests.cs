using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Trees;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Source: <see cref="MvccStore.Dispose"/>.</summary>
public sealed class MvccDisposeTests
{
    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));

    [Fact]
    public void A_commit_survives_a_power_failure_after_Dispose()
    {
        using (MvccStore store = Open())
            Commit(store);
        _disk.Crash();

        using MvccStore reopened = Open();
        Assert.True(reopened.TryGet("key"u8, out _));
        Assert.Equal(new StorePosition(1, 7), reopened.Durable);
    }

    [Fact]
    public void A_commit_of_a_store_without_versions_survives_too()
    {
        using (BTreeStore store = BTreeStore.Open(_disk.Root, cacheBytes: 1 << 20))
        using (BTreeWriteTransaction transaction = store.BeginWrite())
        {
            transaction.Put("key"u8, "value"u8);
            transaction.Commit();
        }
        _disk.Crash();

        using BTreeStore reopened = BTreeStore.Open(_disk.Root, cacheBytes: 1 << 20);
        Assert.Equal(1, reopened.Count);
    }

    [Fact]
    public void Dispose_writes_nothing_if_all_commits_are_durable()
    {
        MvccStore store = Open();
        Commit(store);
        store.Checkpoint();

        AssertDisposesWithoutWriting(store);
    }

    [Fact]
    public void Dispose_does_not_repeat_a_failed_flush()
    {
        MvccStore store = Open();
        Commit(store);
        FailFlushes();
        Assert.Throws<StorageFailedException>(store.Checkpoint);
        _disk.Faults = null;

        AssertDisposesWithoutWriting(store);
    }

    [Fact]
    public void Dispose_only_closes_a_store_whose_file_has_failed()
    {
        MvccStore store = Open();
        Commit(store);
        _disk.Crash();

        AssertDisposesWithoutWriting(store);
    }

    [Fact]
    public void Dispose_reports_that_its_checkpoint_has_failed_and_closes_the_store()
    {
        MvccStore store = Open();
        Commit(store);
        FailFlushes();

        Assert.Throws<StorageFailedException>(store.Dispose);

        Assert.Throws<ObjectDisposedException>(store.BeginRead);
        AssertDisposesWithoutWriting(store);
    }

    [Fact]
    public void Dispose_with_an_open_write_transaction_throws_and_succeeds_after_the_transaction()
    {
        MvccStore store = Open();
        Commit(store);
        MvccWriteTransaction batch = null!;

        AssertGivesUp(store.TreeStore, () => batch = store.BeginWrite(), store.Dispose);
        // After an await, the caller is on another thread than the one that began the transaction.
        AssertGivesUp(store.TreeStore, static () => { }, store.Dispose);

        batch.Dispose();
        store.Dispose();
        _disk.Crash();
        using MvccStore reopened = Open();
        Assert.True(reopened.TryGet("key"u8, out _));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_store_without_versions_does_not_wait_forever_for_its_write_transaction_either(bool isBulkLoad)
    {
        BTreeStore store = BTreeStore.Open(_disk.Root, cacheBytes: 1 << 20);
        IDisposable transaction = null!;

        AssertGivesUp(store.TreeStore, () => transaction = isBulkLoad ? store.BeginBulkLoad() : store.BeginWrite(), store.Dispose, store.Checkpoint);

        transaction.Dispose();
        store.Dispose();
    }

    [Fact]
    public void A_call_that_would_wait_for_the_write_transaction_of_its_own_thread_throws()
    {
        MvccStore store = Open();
        Commit(store);
        MvccWriteTransaction batch = null!;

        AssertGivesUp(
            store.TreeStore, () => batch = store.BeginWrite(),
            store.Checkpoint, () => store.BeginWrite(), () => store.BeginBackup(), () => store.Check(), () => store.KeepHeadroom());

        batch.Commit(new StorePosition(1, 8));
        store.Checkpoint();
        Assert.Equal(new StorePosition(1, 8), store.Durable);
        store.Dispose();
    }

    private static void AssertGivesUp(TreeStore store, Action begin, params Action[] calls)
    {
        store.WriteLock.ApplicationWaitMillisecondsMax = 1;
        Exception?[] failures = [];
        Thread thread = new(() =>
        {
            begin();
            failures = [.. calls.Select(Record.Exception)];
        }) { IsBackground = true };
        thread.Start();

        Assert.True(thread.Join(TimeSpan.FromSeconds(20)), "The call hangs.");
        Assert.All(failures, static failure => Assert.Matches("write transaction", Assert.IsType<InvalidOperationException>(failure).Message));
    }

    private static void Commit(MvccStore store)
    {
        using MvccWriteTransaction batch = store.BeginWrite();
        batch.BeginCommand();
        batch.Put("key"u8, "value"u8);
        batch.Commit(new StorePosition(1, 7));
    }

    private MvccStore Open() => MvccStore.Open(_disk.Root, new MvccOptions { CacheBytes = 1 << 20 });

    private void FailFlushes() => _disk.Faults = static operation => operation.Kind == DiskOperationKind.Flush ? DiskFault.Fail : DiskFault.None;

    private void AssertDisposesWithoutWriting(MvccStore store)
    {
        long operations = _disk.Operations;
        store.Dispose();
        Assert.Equal(operations, _disk.Operations);
    }
}
