using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Limits;

/// <summary>Opens a store whose write buffer an earlier release has filled with dead versions.</summary>
public sealed class LeakedStoreTests
{
    private const int Keys = 4000;
    private const int QuotaBytes = 4 << 20;

    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));

    [Long]
    [Fact]
    public async Task A_store_above_its_quota_frees_the_space_and_accepts_puts_again()
    {
        await using (KeyValueStore store = await OpenAsync(storeBytesMax: 0))
        {
            foreach (int[] keys in Enumerable.Range(0, Keys).Chunk(100))
                await store.TransactAsync(Transaction.Always([.. keys.Select(key => Operation.Put($"{key:D5}", new string('v', 200)))]));
        }
        LeakGenerations(15);

        await using KeyValueStore upgraded = await OpenAsync(QuotaBytes);

        Assert.True(SpinWait.SpinUntil(
            () => upgraded.Status.StoreBytesUsed < QuotaBytes * 3 / 4 && upgraded.Alarms.Current.Count == 0, OneMember.RequestTime));
        await upgraded.PutAsync("new", "1");
        Assert.Equal(Keys + 1, (await upgraded.RangeAsync(KeyRange.All)).Items.Count);
    }

    private async Task<KeyValueStore> OpenAsync(long storeBytesMax) => await KeyValueStore.OpenAsync(
        new KeyValueStoreOptions
        {
            Storage = _disk.Root, CacheBytes = 1 << 20, StoreBytesMax = storeBytesMax, RequestTimeout = OneMember.RequestTime,
        });

    // Buffers every tenth key in each generation, with large outdated values in all but the last.
    private void LeakGenerations(int count)
    {
        string path = _disk.Files().Single(file => file.EndsWith(MvccStore.FileName, StringComparison.Ordinal));
        using IStorageDirectory directory = path.Split('/')[..^1].Aggregate(_disk.Root, (parent, name) => parent.OpenDirectory(name));
        using MvccStore store = MvccStore.Open(directory, new MvccOptions());
        using (MvccWriteTransaction batch = store.BeginWrite())
        {
            for (int generation = 1; generation <= count; generation++)
            {
                batch.TreeTransaction.MetaFields[MvccMetaFieldIndex.BufferGeneration]++;
                for (int number = 0; number < Keys; number += 10)
                {
                    byte[] key = KeyRange.ToUtf8($"{number:D5}").ToArray();
                    batch.TreeTransaction.BeginChange(mayUseReserve: false);
                    byte[] version = generation == count ? NewestVersionInLeaf(batch, key) : new byte[800];
                    store.BufferedVersionWriter.Put(batch.TreeTransaction, key, version);
                    batch.TreeTransaction.EndChange();
                }
            }
            batch.Commit(store.Applied);
        }
        store.Checkpoint();
        Assert.True(store.UsedBytes > QuotaBytes);
    }

    private static byte[] NewestVersionInLeaf(MvccWriteTransaction batch, byte[] key)
    {
        Assert.True(Storage.Trees.TreePointReader.TryGet(
            batch.TreeTransaction.Reader, batch.TreeTransaction.Trees[MvccTreeId.Keys].Root, key, out ReadOnlySpan<byte> version, out _));
        return version.ToArray();
    }
}
