using System.Text;
using RaftKv.EtcdFiles.Bolt;
using RaftKv.EtcdFiles.Sorting;

namespace RaftKv.EtcdFiles.Tests;

/// <summary>Versions that come in any order and are wanted in that of their revisions.</summary>
public sealed class VersionSorterTests : IDisposable
{
    private const int Versions = 5000;

    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData(1 << 20, 0, "one part")]
    [InlineData(20_000, 1 << 30, "many parts in memory, and values that are longer than one")]
    [InlineData(20_000, 0, "many parts in a file")]
    [InlineData(20_000, 200_000, "many parts in both")]
    public void Versions_are_sorted_and_deduplicated_and_no_files_or_memory_leak(int partBytes, int memoryBytes, string how)
    {
        int[] order = [.. Enumerable.Range(1, Versions)];
        new Random(1).Shuffle(order);
        SortMemoryBudget memory = new(memoryBytes);
        using VersionSorter sorter = new(_folder.Path, partBytes, memory);
        KeyWriter writer = new(sorter);
        foreach (int at in order)
        {
            Write(writer, at);
            // What stands in two places is told twice.
            if (at % 7 == 0)
                Write(writer, at);
        }
        sorter.Complete();
        Assert.True(!OperatingSystem.IsLinux() || !_folder.Info.EnumerateFileSystemInfos().Any(), how);

        string sorted = Save(sorter.WriteTo);
        string expected = Save(database =>
        {
            KeyWriter direct = new(database);
            for (int at = 1; at <= Versions; at++)
                Write(direct, at);
        });
        Assert.Equal(expected, sorted);
        sorter.Dispose();
        Assert.True(memory.TryReserve(memoryBytes));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1 << 30)]
    public void A_sorter_disposed_midway_releases_its_files_and_memory(int memoryBytes)
    {
        SortMemoryBudget memory = new(memoryBytes);
        using (VersionSorter sorter = new(_folder.Path, partBytes: 20_000, memory))
        {
            KeyWriter writer = new(sorter);
            for (int at = 1; at <= Versions; at++)
                Write(writer, at);
        }
        Assert.Empty(_folder.Info.EnumerateFileSystemInfos());
        Assert.True(memory.TryReserve(memoryBytes));
    }

    [Fact]
    public void Merging_many_parts_does_not_allocate_a_value_buffer_per_part()
    {
        const int PartBytes = 200_000;
        byte[] value = new byte[60_000];
        using VersionSorter sorter = VersionSorter.OnDisk(_folder.Path, PartBytes);
        KeyWriter writer = new(sorter);
        for (int at = 600; at > 0; at--)
            writer.Put((at, 0), "key"u8, value, 1, at, 0);
        sorter.Complete();

        long allocated = 0;
        BoltWriter.Write(Stream.Null, BoltWriter.Measure(Fill), Fill);
        Assert.InRange(allocated, 1, 10 * PartBytes);

        void Fill(BoltWriter database)
        {
            database.BeginBucket(EtcdDatabase.Keys);
            long before = GC.GetAllocatedBytesForCurrentThread();
            sorter.WriteTo(database);
            allocated = GC.GetAllocatedBytesForCurrentThread() - before;
            database.EndBucket();
        }
    }

    [Fact]
    public void Concurrent_sorters_share_one_memory_budget()
    {
        SortMemoryBudget memory = new(100);
        Assert.True(memory.TryReserve(60));
        Assert.False(memory.TryReserve(60));
        Assert.True(memory.TryReserve(40));
        memory.Release(60);
        Assert.True(memory.TryReserve(60));
    }

    [Fact]
    public void Writing_to_a_sorter_fails_if_its_folder_does_not_exist()
    {
        using VersionSorter sorter = new(Path.Combine(_folder.Path, "nowhere"), partBytes: 1000, new SortMemoryBudget(0));
        KeyWriter writer = new(sorter);
        Assert.ThrowsAny<IOException>(() =>
        {
            for (int at = 1; at <= Versions; at++)
                Write(writer, at);
        });
    }

    // Three changes have the same revision, and each fifth is a deletion.
    private static void Write(KeyWriter writer, int at)
    {
        (long, int) location = (at / 3, at % 3);
        byte[] key = Encoding.ASCII.GetBytes($"key {at}");
        if (at % 5 == 0)
            writer.Delete(location, key);
        else
            writer.Put(location, key, new byte[at % 1000 == 1 ? 30_000 : at % 90], at, 1, 0);
    }

    // The database, from its measured layout, as text.
    private static string Save(Action<BoltWriter> fill)
    {
        void Fill(BoltWriter writer)
        {
            writer.BeginBucket(EtcdDatabase.Keys);
            fill(writer);
            writer.EndBucket();
        }
        using MemoryStream output = new();
        BoltWriter.Write(output, BoltWriter.Measure(Fill), Fill);
        return Convert.ToHexString(output.ToArray());
    }
}
