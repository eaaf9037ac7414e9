using System.IO.Compression;
using System.Runtime.CompilerServices;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Tests that a golden file of each format version, written by the release of that time, opens in every later release.</summary>
/// <remarks>RAFTKV_REWRITE=1 rewrites the golden file of the current format. Any diff is a format change.</remarks>
public class GoldenStoreTests
{
    private const int Keys = 60;
    private const int PresentVersion = 5;

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    [InlineData(5)]
    public void A_store_of_each_format_opens_with_its_data_and_accepts_writes(int version)
    {
        string golden = Path.Combine(Path.GetDirectoryName(ThisFile())!, $"GoldenStore{version}.txt");
        if (version == PresentVersion && Environment.GetEnvironmentVariable("RAFTKV_REWRITE") == "1")
            File.WriteAllText(golden, Pack(Make(version)));
        var disk = new SimulatedDisk(new SplittableRandom(1));
        disk.WriteFile("store.db", Unpack(File.ReadAllText(golden)));
        AssertData(disk, version);
    }

    [Fact]
    public void A_dump_of_format_1_loads_with_its_data_and_accepts_writes()
    {
        string golden = Path.Combine(Path.GetDirectoryName(ThisFile())!, "GoldenDump1.txt");
        var disk = new SimulatedDisk(new SplittableRandom(1));
        if (Environment.GetEnvironmentVariable("RAFTKV_REWRITE") == "1")
        {
            disk.WriteFile("store.db", Make(PresentVersion));
            using MvccStore source = MvccStore.Open(disk.Root, new MvccOptions());
            File.WriteAllText(golden, Pack(DumpTests.Dump(source)));
        }
        DumpTests.Load(Unpack(File.ReadAllText(golden)), disk.Root, pieceBytes: 1000);
        AssertData(disk, version: 5);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public void A_store_of_each_earlier_format_is_converted_without_changing_its_data(int version)
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        disk.WriteFile("store.db", Unpack(File.ReadAllText(Path.Combine(Path.GetDirectoryName(ThisFile())!, $"GoldenStore{version}.txt"))));
        using (MvccStore store = MvccStore.Open(disk.Root, new MvccOptions()))
        {
            PackedStores.Write(store, batch => batch.RaiseFormat(PresentVersion));
            PackedStores.Tidy(store);
            Assert.NotEqual(0, PackedStores.FragmentCount(store));
            Assert.Empty(store.Check().Defects);
        }
        Assert.Equal(HashOf(Make(version)), HashOf(disk.ReadFile("store.db")));
    }

    private static void AssertData(SimulatedDisk disk, int version)
    {
        using MvccStore store = MvccStore.Open(disk.Root, new MvccOptions());
        Assert.Empty(store.Check().Defects);
        Assert.Equal(new StorePosition(3, 2), store.Applied);
        using MvccReadTransaction view = store.BeginRead();
        Assert.Equal(2 + 2 * Keys, view.Revision);
        Assert.Equal(Keys, view.CompactedRevision);
        Assert.Equal([7, 8, 9], view.GetBlob("facts"u8));
        for (int i = 1; i < Keys; i++)
        {
            KeyValue found = view.Get(Key(i, version))!;
            Assert.Equal(Value(i, 1, version), found.Value.ToArray());
            Assert.Equal(2, found.Version);
            Assert.Equal(i % 2, found.Lease);
        }
        Assert.Null(view.Get(Key(0, version)));
        Assert.Equal(Keys / 2, view.KeysOfLease(1).Count);
        Assert.Equal(RevisionStatus.Ok, view.TryHash(0, out uint hash));
        Assert.Equal(HashOf(Make(version)), hash);
        GoOn(store);
    }

    private static void GoOn(MvccStore store)
    {
        using (MvccWriteTransaction batch = store.BeginWrite())
        {
            batch.DeleteRange(Key(0, 1), new byte[1]);
            batch.Put(Key(40, 2), Value(30, 0));
            batch.Compact(batch.Revision);
            batch.Commit(store.Applied);
        }
        while (store.CompactStep())
        {
        }
        store.Checkpoint();
        Assert.Empty(store.Check().Defects);
        using MvccReadTransaction view = store.BeginRead();
        Assert.Equal(Value(30, 0), view.Get(Key(40, 2))!.Value.ToArray());
    }

    private static byte[] Make(int version)
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        using MvccStore store = MvccStore.Open(disk.Root, new MvccOptions { PageSizeBytes = 1024, SettledBytesMax = 0 });
        for (int round = 0; round < 2; round++)
        {
            using MvccWriteTransaction batch = store.BeginWrite();
            batch.RaiseFormat(Math.Max(2, version));
            for (int i = 0; i < Keys; i++)
            {
                batch.BeginCommand();
                batch.Put(Key(i, version), Value(i, round, version), i % 2 * round);
            }
            batch.BeginCommand();
            if (round == 1)
                batch.DeleteRange(Key(0, version));
            if (round == 1)
                batch.Compact(Keys);
            batch.PutBlob("facts"u8, [7, 8, 9]);
            batch.Commit(new StorePosition(3, round + 1));
            store.Checkpoint();
        }
        return disk.ReadFile("store.db");
    }

    private static uint HashOf(byte[] file)
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        disk.WriteFile("store.db", file);
        using MvccStore store = MvccStore.Open(disk.Root, new MvccOptions());
        using MvccReadTransaction view = store.BeginRead();
        view.TryHash(0, out uint hash);
        return hash;
    }

    // Long keys came with version 2.
    private static byte[] Key(int i, int version)
    {
        byte[] key = [(byte)'k', (byte)i, 0, (byte)(i * 3)];
        return version < 2 || i / 4 != 10 ? key : [(byte)'k', .. new byte[2000], .. key];
    }

    private static byte[] Value(int i, int round)
    {
        var value = new byte[i == 30 ? 2500 : 10 + i];
        value.AsSpan().Fill((byte)(i + round));
        return value;
    }

    // Version 5 has three more forms of a large value: fragments, compressed fragments, and a compressed run.
    private static byte[] Value(int i, int round, int version)
    {
        if (version < 5 || i is not (31 or 32))
            return Value(i, round);
        var value = new byte[i == 31 ? 1300 : 4000];
        new SplittableRandom((ulong)round).NextBytes(value.AsSpan(0, i == 31 ? value.Length : 990));
        return value;
    }

    private static string Pack(byte[] bytes)
    {
        using var packed = new MemoryStream();
        using (var stream = new BrotliStream(packed, CompressionLevel.SmallestSize))
            stream.Write(bytes);
        return Convert.ToBase64String(packed.ToArray(), Base64FormattingOptions.InsertLineBreaks) + "\n";
    }

    private static byte[] Unpack(string text)
    {
        using var stream = new BrotliStream(new MemoryStream(Convert.FromBase64String(text)), CompressionMode.Decompress);
        using var bytes = new MemoryStream();
        stream.CopyTo(bytes);
        return bytes.ToArray();
    }

    private static string ThisFile([CallerFilePath] string path = "") => path;
}
