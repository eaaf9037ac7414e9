using System.Buffers.Binary;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>A damaged or forged dump is refused with a clear error, and within a memory bound.</summary>
public class DamagedDumpTests
{
    private const int MagicBytes = 8;

    private static readonly byte[] Small = SmallDump();

    [Fact]
    public void A_dump_with_a_flipped_bit_or_a_wrong_length_is_refused()
    {
        for (int at = 0; at < Small.Length; at += 1 + at / 100)
        {
            byte[] flipped = [.. Small];
            flipped[at] ^= (byte)(1 << (at % 8));
            Refusal(flipped);
            Refusal(Small[..at]);
        }
        Assert.Contains("ends before its last block", Refusal(Small[..^1]), StringComparison.Ordinal);
        Assert.Contains("other bytes follow", Refusal([.. Small, 0]), StringComparison.Ordinal);
    }

    [Fact]
    public void A_dump_with_a_missing_block_is_refused()
    {
        using MvccStore store = DumpTests.Large();
        byte[] dump = DumpTests.Dump(store);
        int second = End(dump, MagicBytes);
        Assert.Contains($"offset {second}", Refusal([.. dump[..second], .. dump[End(dump, second)..]]), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(100, int.MaxValue, "claims to hold")]
    [InlineData(100, CompressedBlockWriter.CompressionInputBytesMax + 1, "claims to hold")]
    [InlineData(100, CompressedBlockWriter.CompressionInputBytesMax, "cannot be decompressed")]
    [InlineData(100, -1, "claims to hold")]
    [InlineData(-1, 100, "claims to hold")]
    [InlineData(1 << 30, 1 << 30, "ends before its last block")]
    public void A_block_with_forged_lengths_is_refused_without_allocating_them(int storedLength, int plainLength, string expected)
    {
        byte[] block = new byte[CompressedBlockWriter.HeaderBytes + 100];
        block.AsSpan().Fill(0xFF);
        BinaryPrimitives.WriteInt32LittleEndian(block, storedLength);
        BinaryPrimitives.WriteInt32LittleEndian(block.AsSpan(4), plainLength);
        BinaryPrimitives.WriteUInt32LittleEndian(block.AsSpan(8), Crc32C.Compute(block.AsSpan(CompressedBlockWriter.HeaderBytes)));
        int offset = End(Small, MagicBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(block.AsSpan(12), CompressedBlockWriter.HeaderChecksum(block, offset));

        long before = GC.GetAllocatedBytesForCurrentThread();
        Assert.Contains(expected, Refusal([.. Small[..offset], .. block]), StringComparison.Ordinal);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, CompressedBlockWriter.CompressionInputBytesMax + (2 << 20));
    }

    [Fact]
    public void Forged_entries_with_valid_checksums_are_refused_or_give_a_well_formed_store()
    {
        SplittableRandom random = new(1);
        int refused = 0;
        for (int round = 0; round < 500; round++)
        {
            List<byte[]> blocks = Blocks(Small);
            byte[] changed = blocks[random.Chance(0.1) ? 0 : 1];
            for (int flips = 1 + random.Next(3); flips > 0; flips--)
                changed[random.Next(changed.Length)] = (byte)random.Next(256);
            List<byte> forged = [.. Small[..MagicBytes]];
            foreach (byte[] block in blocks)
                forged.AddRange(new CompressedBlockWriter().EncodeBlock(block, forged.Count).Span);
            SimulatedDisk disk = DumpTests.NewDisk();
            if (Record.Exception(() => DumpTests.Load([.. forged], disk.Root, 1000)) is { } refusal)
                refused += Assert.IsType<StorageCorruptException>(refusal).Offset > 0 ? 1 : 0;
            else
                Assert.Empty(StoreInspector.Check(disk.Root).Defects);
        }
        Assert.InRange(refused, 100, 499);
    }

    [Fact]
    public void Salvage_of_a_damaged_dump_loses_only_the_keys_of_the_damaged_block()
    {
        using MvccStore store = DumpTests.Large();
        byte[] dump = DumpTests.Dump(store);
        int damaged = End(dump, End(dump, MagicBytes));
        dump.AsSpan(damaged, 100).Clear();
        (SimulatedDisk source, SimulatedDisk target) = (DumpTests.NewDisk(), DumpTests.NewDisk());
        source.WriteFile(MvccStore.FileName, dump);

        StoreSalvageReport report = StoreSalvage.Copy(source.Root, target.Root);

        Assert.Equal((StoreSalvagePart.Keys, damaged), (Assert.Single(report.Losses).Part, report.Losses[0].Offset));
        Assert.Contains($"offset {damaged}", Assert.Single(StoreInspector.Check(source.Root).Defects), StringComparison.Ordinal);
        Assert.InRange(report.Keys, 1600, 1700);
        Assert.False(report.KeepsHistory);
        using MvccStore copy = MvccStore.Open(target.Root, DumpTests.Options);
        Assert.True(copy.TryGet(DumpTests.Key(0), out _) && copy.TryGet(DumpTests.Key(1999), out _));
    }

    [Fact]
    public void A_dump_of_a_store_with_a_damaged_page_fails_even_if_the_page_is_cached()
    {
        SimulatedDisk disk = DumpTests.NewDisk();
        using MvccStore store = MvccStore.Open(disk.Root, DumpTests.Options);
        DumpTests.Write(store, 1, (batch, _) => batch.Put("key"u8, "value"u8));
        store.TreeStore.File.Write(store.TreeStore.LastCheckpoint.Trees[MvccTreeId.Keys].Root.PageNumber, new byte[1024]);

        Assert.Throws<StorageCorruptException>(() => DumpTests.Dump(store));
        Assert.NotNull(store.CorruptionError);
    }

    private static byte[] SmallDump()
    {
        using MvccStore store = MvccStore.Open(DumpTests.NewDisk().Root, DumpTests.Options);
        DumpTests.Write(store, 30, (batch, i) => batch.Put(DumpTests.Key(i % 20), new byte[i == 5 ? 400 : 3], lease: i % 2));
        DumpTests.Write(store, 3, (batch, i) => batch.DeleteRange(DumpTests.Key(i)));
        DumpTests.Write(store, 3, (batch, i) => batch.PutBlob(DumpTests.Key(i), "blob"u8));
        return DumpTests.Dump(store);
    }

    private static int End(byte[] dump, int block) =>
        block + CompressedBlockWriter.HeaderBytes + BinaryPrimitives.ReadInt32LittleEndian(dump.AsSpan(block));

    private static List<byte[]> Blocks(byte[] dump)
    {
        List<byte[]> blocks = [];
        CompressedBlockReader reader = new(MagicBytes);
        for (ReadOnlySpan<byte> rest = dump.AsSpan(MagicBytes); reader.TryReadBlock(ref rest, out ReadOnlyMemory<byte> block);)
            blocks.Add(block.ToArray());
        return blocks;
    }

    private static string Refusal(byte[] dump)
    {
        SimulatedDisk disk = DumpTests.NewDisk();
        string message = Assert.Throws<StorageCorruptException>(() => DumpTests.Load(dump, disk.Root, 1000)).Message;
        Assert.False(disk.Root.Exists(MvccStore.FileName));
        return message;
    }
}
