using System.Text;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>A dump holds exactly what reads of its store can reach, and loads as an equal store.</summary>
public class DumpTests
{
    internal static readonly MvccOptions Options = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20, SettledBytesMax = 0 };

    [Theory]
    [InlineData(0)]
    [InlineData(20, Traits = ["Category", "Long"])]
    [InlineData(int.MaxValue, Traits = ["Category", "Long"])]
    public void A_store_that_is_loaded_from_its_dump_again_and_again_matches_the_model(int raisesFormatAt)
    {
        for (ulong seed = 1; seed <= (ulong)Seeds.QuickRounds(10); seed++)
        {
            SplittableRandom random = new(seed);
            MvccScenario scenario = new(random.Fork("scenario"), 100, seed % 2 == 0 ? 150 : 2500) { RaisesFormatAt = raisesFormatAt };
            SimulatedDisk disk = NewDisk();
            for (int round = 0; round < 6; round++)
            {
                using MvccStore store = MvccStore.Open(disk.Root, Options);
                Assert.Empty(store.Check().Defects);
                using (MvccReadTransaction view = store.BeginRead())
                    Expect.SameView(scenario.Model, view, scenario, random);
                for (int step = 0; step < 15; step++)
                {
                    scenario.Batch(store);
                    store.CompactStep(3);
                    if (step % 4 == 0)
                        store.Checkpoint();
                }
                disk = Load(Dump(store), pieceBytes: 1 + random.Next(round == 0 ? 7 : 5000));
                using MvccStore copy = MvccStore.Open(disk.Root, Options);
                Assert.Equal(Digest(store), Digest(copy));
                Assert.Equal(Swept(store), Swept(copy));
            }
        }
    }

    [Theory]
    [InlineData(10, 10)]
    [InlineData(10, 5000)]
    [InlineData(2000, 100)]
    public void A_rebuilt_store_has_no_trace_of_compacted_keys_and_values_even_before_the_sweep(int keyBytes, int valueBytes)
    {
        using MvccStore store = MvccStore.Open(NewDisk().Root, Options);
        byte[] Key(int number, string kind) => Encoding.ASCII.GetBytes($"{number:D4}".PadLeft(keyBytes, 'k') + kind);
        byte[] Value(string kind) => [.. Encoding.ASCII.GetBytes(kind), .. Noise(valueBytes)];
        Write(store, 200, (batch, i) => batch.Put(Key(i, "SECRET"), Value("SECRET")));
        Write(store, 200, (batch, i) => batch.Put(Key(i, "KEPT"), Value("SECRET")));
        Write(store, 200, (batch, i) => batch.DeleteRange(Key(i, "SECRET")));
        Write(store, 200, (batch, i) => batch.Put(Key(i, "KEPT"), Value("PUBLIC")));
        Write(store, 1, (batch, _) => batch.Compact(batch.Revision));
        Assert.True(store.CompactionPending);

        SimulatedDisk rebuilt = NewDisk();
        using (MvccReadTransaction view = store.BeginRead())
            StoreRebuilder.CopyToTemporaryFile(view, rebuilt.Root, "copy").Complete();

        byte[] file = rebuilt.ReadFile(MvccStore.FileName);
        Assert.Equal(-1, file.AsSpan().IndexOf("SECRET"u8));
        // A value may be cut into fragments inside its marker.
        Assert.InRange(file.AsSpan().Count("PUBLIC"u8), 190, 200);
        Assert.Equal(file, Load(Dump(store)).ReadFile(MvccStore.FileName));
        Assert.Equal(0, StoreInspector.Check(rebuilt.Root).PagesFree);
    }

    [Fact]
    public void A_dump_gives_the_same_bytes_when_a_reader_goes_back_while_the_store_changes()
    {
        using MvccStore store = Large();
        byte[] whole = Dump(store);
        using StoreExporter export = new(store.BeginBackup(), exportsDump: true);
        SplittableRandom random = new(1);
        byte[] piece = new byte[100_000];
        for (int read = 0; read < 30; read++)
        {
            Write(store, 20, (batch, _) => batch.Put(Key(random.Next(2000)), "changed"u8));
            int offset = random.Next(whole.Length);
            int count = export.Read(offset, piece);
            Assert.Equal(whole.AsSpan(offset, Math.Min(piece.Length, whole.Length - offset)), piece.AsSpan(0, count));
        }
        Assert.Equal(0, export.Read(whole.Length, piece));
    }

    [Long]
    [Fact]
    public void A_value_too_large_to_compress_is_dumped_and_loaded()
    {
        using MvccStore store = MvccStore.Open(NewDisk().Root, new MvccOptions());
        Write(store, 1, (batch, _) => batch.Put("large"u8, new byte[CompressedBlockWriter.CompressionInputBytesMax + 1]));
        using MvccStore copy = MvccStore.Open(Load(Dump(store)).Root, new MvccOptions());
        Assert.Equal(Digest(store), Digest(copy));
    }

    [Fact, Long]
    public void A_store_with_far_more_pages_than_the_builders_cache_is_rebuilt()
    {
        using MvccStore store = MvccStore.Open(NewDisk().Root, new MvccOptions { PageSizeBytes = 1024 });
        byte[] value = Noise(10_300);
        for (int round = 0; round < 100; round++)
            Write(store, 100, (batch, i) => batch.Put(Key(round * 100 + i), value));
        SimulatedDisk rebuilt = NewDisk();

        using (MvccReadTransaction view = store.BeginRead())
            StoreRebuilder.CopyToTemporaryFile(view, rebuilt.Root, "copy").Complete();

        Assert.Empty(StoreInspector.Check(rebuilt.Root).Defects);
    }

    [Long]
    [Fact]
    public void A_dump_can_be_opened_inspected_and_restored_like_a_store_file()
    {
        using MvccStore store = Large();
        byte[] dump = Dump(store);
        (SimulatedDisk placed, SimulatedDisk restored) = (NewDisk(), NewDisk());
        placed.WriteFile(MvccStore.FileName, dump);

        Assert.Equal(2000, StoreInspector.Inspect(placed.Root).Keys);
        Assert.True(StoreInspector.Check(placed.Root).IsClean);
        Assert.True(StoreSalvage.Copy(placed.Root, NewDisk().Root) is { IsComplete: true, KeepsHistory: true, Keys: 2000 });
        Assert.Equal(dump, placed.ReadFile(MvccStore.FileName));
        using (StoreRestore restore = StoreRestore.Begin(restored.Root, dump.Length))
        {
            restore.Write(1000, dump.AsSpan(1000));
            restore.Write(0, dump.AsSpan(0, 1000));
            restore.Complete();
        }

        foreach (SimulatedDisk disk in (SimulatedDisk[])[placed, restored])
        {
            using MvccStore copy = MvccStore.Open(disk.Root, Options);
            Assert.Equal(Digest(store), Digest(copy));
        }
    }

    [Fact]
    public void A_crash_while_a_dump_is_loaded_leaves_the_old_store_or_the_whole_new_one()
    {
        using MvccStore store = MvccStore.Open(NewDisk().Root, Options);
        Write(store, 10, (batch, i) => batch.Put(Key(i), Noise(300)));
        SimulatedDisk target = NewDisk();
        MvccStore.Open(target.Root, Options).Dispose();
        target.WriteFile(StoreRestore.TemporaryName, []);
        HashSet<long> revisions = [];
        new CrashExplorer(target, new SplittableRandom(3), statesMax: 32).Watch(crashed =>
        {
            using MvccStore opened = MvccStore.Open(crashed.Root, Options);
            Assert.Empty(opened.Check().Defects);
            revisions.Add(opened.Revision);
        });

        Load(Dump(store), target.Root, 1000);

        Assert.Equal([1, 11], revisions.Order());
    }

    internal static SimulatedDisk NewDisk() => new(new SplittableRandom(1));

    internal static byte[] Key(int number) => Encoding.ASCII.GetBytes($"key/{number:D5}");

    /// <summary>A store of 2,000 keys, whose dump has several compressed blocks.</summary>
    internal static MvccStore Large()
    {
        MvccStore store = MvccStore.Open(NewDisk().Root, Options);
        byte[] noise = Noise(2000 * 500);
        Write(store, 2000, (batch, i) => batch.Put(Key(i), [.. noise.AsSpan(i * 500, 500), .. new byte[200]]));
        return store;
    }

    internal static byte[] Dump(MvccStore store)
    {
        store.Checkpoint();
        using StoreExporter export = new(store.BeginBackup(), exportsDump: true);
        using MemoryStream dump = new();
        byte[] piece = new byte[70_000];
        while (export.Read(dump.Length, piece) is > 0 and var count)
            dump.Write(piece, 0, count);
        return dump.ToArray();
    }

    internal static void Load(byte[] dump, IStorageDirectory directory, int pieceBytes)
    {
        using StoreImporter import = new(directory);
        foreach (byte[] piece in dump.Chunk(pieceBytes))
            import.Write(piece);
        import.FlushAndVerify().Complete();
    }

    internal static void Write(MvccStore store, int commands, Action<MvccWriteTransaction, int> write)
    {
        using (MvccWriteTransaction batch = store.BeginWrite())
        {
            batch.RaiseFormat(MvccStore.NewestFormat);
            for (int i = 0; i < commands; i++)
            {
                batch.BeginCommand();
                write(batch, i);
            }
            batch.Commit(new StorePosition(1, store.Applied.Index + 1));
        }
        store.Checkpoint();
    }

    private static SimulatedDisk Load(byte[] dump, int pieceBytes = 100_000)
    {
        SimulatedDisk disk = NewDisk();
        Load(dump, disk.Root, pieceBytes);
        return disk;
    }

    private static byte[] Noise(int length)
    {
        SplittableRandom random = new(7);
        return [.. Enumerable.Range(0, length).Select(_ => (byte)random.Next(256))];
    }

    private static string Digest(MvccStore store)
    {
        using MvccReadTransaction view = store.BeginRead();
        Assert.Equal(RevisionStatus.Ok, view.TryHash(0, out uint hash));
        string state = Convert.ToHexString(view.HashSlice([], 1 << 30, out _));
        return $"{store.Format} {view.Applied} {view.Revision} {view.CompactedRevision} {hash} {state}";
    }

    // What remains once the compaction is complete.
    private static (long History, long Changes, long Carried) Swept(MvccStore store)
    {
        while (store.CompactStep())
        {
        }
        Storage.Trees.CommittedTreeState state = store.TreeStore.CurrentState;
        return (state.Trees[MvccTreeId.History].EntryCount, state.Trees[MvccTreeId.Revisions].EntryCount,
            state.MetaFields[MvccMetaFieldIndex.EmbeddedVersionCount]);
    }
}
