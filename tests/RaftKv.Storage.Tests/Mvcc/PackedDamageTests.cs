using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;
using static RaftKv.Storage.Tests.Mvcc.PackedStores;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Damaged and forged values in format 5. A forged value has correct checksums, so only its decoder can reject it.</summary>
public class PackedDamageTests
{
    private const int Keys = 40;
    private const int Victim = 7;

    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));

    [Theory]
    [InlineData("F0FFFFFF")]                // more literals than the block has
    [InlineData("1041FF7F5041414141")]      // a match before the start of the value
    [InlineData("1F410100FFFFFFFFFF00")]    // a match beyond the end of the value
    [InlineData("3041424300")]              // too little data
    [InlineData("")]
    public void A_forged_block_fails_its_read_and_the_check_and_loses_only_its_key_in_a_salvage(string block)
    {
        using (MvccStore store = Fill())
        {
            Forge(store, (transaction, old) =>
            {
                transaction.FreeValue(old);
                byte[] bytes = Convert.FromHexString(block);
                OutOfCellValueReference stored = bytes.Length == 0
                    ? OutOfCellValueReference.ForFragments(0, 0)
                    : store.TreeStore.Writer.WriteOutOfCellValue(transaction, bytes);
                return stored.WithUncompressedLength(1000);
            });

            Assert.Contains("not an LZ4 block of 1000 bytes", Assert.Throws<StorageCorruptException>(() => store.TryGet(Key(Victim), out _)).Message);
            Assert.NotNull(store.CorruptionError);
            Assert.Contains("not an LZ4 block", Assert.Single(store.Check().Defects));
        }
        Assert.Equal([Victim], SalvageLostKeys());
    }

    [Fact]
    public void Random_changes_to_a_block_give_an_error_or_a_value_of_the_stated_length_and_write_nothing_beyond_it()
    {
        using MvccStore store = Open(_disk);
        byte[] value = [.. Enumerable.Range(0, 2000).Select(i => (byte)(i * i % 23 + (i / 300)))];
        var block = new byte[value.Length];
        block = block[..Lz4BlockCodec.Instance.Compress(value, block)];
        OutOfCellValueReference reference = OutOfCellValueReference.ForFragments(0, block.Length).WithUncompressedLength(value.Length);
        var random = new SplittableRandom(4);
        int refused = 0;
        for (int round = 0; round < 2000; round++)
        {
            byte[] changed = [.. block];
            changed[random.Next(changed.Length)] = (byte)random.Next(256);
            var destination = new byte[value.Length + 64];
            Exception? error = Record.Exception(() => TreeValueReader.Decompress(store.TreeStore.File, default, reference, changed, destination));
            Assert.True(error is null or StorageCorruptException, error?.ToString());
            Assert.False(destination.AsSpan(value.Length).ContainsAnyExcept((byte)0));
            refused += error is null ? 0 : 1;
        }
        Assert.NotEqual(0, refused);
    }

    [Theory]
    [InlineData(100, 0xC000_0000)]          // 1 GiB after decompression
    [InlineData(1 << 30, 0x8000_0000)]      // 1 GiB of fragments
    [InlineData(1 << 30, 1000)]             // a block that is longer than its value
    [InlineData(-1, 0)]
    public void A_reference_with_an_impossible_length_is_rejected_before_memory_is_allocated_for_it(int storedLength, uint form)
    {
        using (MvccStore forged = Fill())
            Forge(forged, (_, old) => new OutOfCellValueReference(old.Location, storedLength, form));
        using MvccStore store = MvccStore.Open(_disk.Root, new MvccOptions());
        long before = GC.GetAllocatedBytesForCurrentThread();

        Assert.Contains("invalid reference", Assert.Throws<StorageCorruptException>(() => store.TryGet(Key(Victim), out _)).Message);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 1 << 20);
        Assert.Contains(store.Check().Defects, defect => defect.Contains("invalid reference"));
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(0, 1)]
    [InlineData(0, -1)]
    public void A_reference_that_does_not_match_its_fragments_fails_its_read_and_the_check(int shift, int extraBytes)
    {
        using (MvccStore store = Fill())
        {
            Forge(store, (_, old) => old with { Location = old.Location + shift, StoredLength = old.StoredLength + extraBytes });

            Assert.Contains("do not add up", Assert.Throws<StorageCorruptException>(() => store.TryGet(Key(Victim), out _)).Message);
            Assert.Contains("the fragments hold", Assert.Single(store.Check().Defects));
        }
        Assert.Equal([Victim], SalvageLostKeys());
    }

    [Fact]
    public void The_check_finds_fragments_that_no_value_refers_to()
    {
        using MvccStore store = Fill();
        Forge(store, (transaction, _) => store.TreeStore.Writer.WriteOutOfCellValue(transaction, ValueOf(Victim)));

        Assert.Contains("the fragments hold", Assert.Single(store.Check().Defects));
    }

    [Fact]
    public void A_damaged_page_of_fragments_is_one_defect_and_a_salvage_loses_only_the_values_in_it()
    {
        Fill().Dispose();
        byte[] file = _disk.ReadFile(MvccStore.FileName);
        int at = file.AsSpan().IndexOf(ValueOf(Victim).AsSpan(500, 16));
        file[at] ^= 1;
        _disk.WriteFile(MvccStore.FileName, file);
        int[] unreadable;
        using (MvccStore store = MvccStore.Open(_disk.Root, new MvccOptions()))
        {
            Assert.Contains($"page {at / 4096} ", Assert.Single(store.Check().Defects));
            unreadable =
                [.. Enumerable.Range(0, Keys).Where(key => Record.Exception(() => store.TryGet(Key(key), out _)) is StorageCorruptException)];
        }

        Assert.Contains(Victim, unreadable);
        Assert.InRange(unreadable.Length, 1, 7);
        Assert.Equal(unreadable, SalvageLostKeys());
    }

    private static byte[] ValueOf(int number) => Value(number, 1200, isCompressible: number % 2 == 0);

    private MvccStore Fill()
    {
        MvccStore store = Open(_disk);
        Put(store, Enumerable.Range(0, Keys), ValueOf);
        store.Checkpoint();
        return store;
    }

    // Replaces the reference to the victim's value.
    private static void Forge(MvccStore store, Func<TreeTransaction, OutOfCellValueReference, OutOfCellValueReference> change)
    {
        Write(store, batch =>
        {
            batch.TreeTransaction.BeginChange(mayUseReserve: false);
            NodePage leaf = store.TreeStore.Writer.FindWritableLeaf(batch.TreeTransaction, MvccTreeId.Keys, Key(Victim));
            OutOfCellValueReference forged = change(batch.TreeTransaction, leaf.GetValueReference(Victim));
            store.TreeStore.Writer.FindWritableLeaf(batch.TreeTransaction, MvccTreeId.Keys, Key(Victim)).SetValueReference(Victim, forged);
            batch.TreeTransaction.EndChange();
        });
        store.Checkpoint();
    }

    // Salvages the store, verifies that the copy is packed and has all other keys, and returns the keys that were reported as lost.
    private int[] SalvageLostKeys()
    {
        var target = new SimulatedDisk(new SplittableRandom(2));
        int[] lost = [.. StoreSalvage.Copy(_disk.Root, target.Root).Losses.Select(loss => (int)loss.FirstKey.Span[^1])];
        using MvccStore copy = MvccStore.Open(target.Root, new MvccOptions());
        Assert.NotEqual(0, FragmentCount(copy));
        Assert.All(Enumerable.Range(0, Keys), key =>
            Assert.Equal(lost.Contains(key) ? null : ValueOf(key), copy.TryGet(Key(key), out KeyValueEntry found) ? found.Value.ToArray() : null));
        return lost;
    }
}
