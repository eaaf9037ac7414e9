using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Tests that the space in use follows the live data and the kept history, for drawn patterns of writes and sizes of store.</summary>
/// <remarks>RAFTKV_ROUNDS multiplies the number of seeds; default 1.</remarks>
public sealed class SpaceBoundTests
{
    // The constants of the bound in docs/reference/limits.md.
    private const int VersionOverheadBytes = 40;
    private const int FixedBytes = 64 << 10;

    // The manual allows a factor of 4, for the worst order of deletions.
    private const int SpaceFactorMax = 2;

    private const int InlineValueBytesMax = 160;
    private const int Samples = 12;

    private static readonly int[] TreeIds = [MvccTreeId.Keys, MvccTreeId.History, MvccTreeId.Revisions, MvccTreeId.BufferedVersions];

    public enum Pattern
    {
        FixedWorkingSet,
        MovingWorkingSet,
        Zipf,
        Queue,
        AscendingWithSurvivors,
        ChangingSizes,
    }

    public static TheoryData<Pattern> Patterns => [.. Enum.GetValues<Pattern>()];

    [Long]
    [Theory]
    [MemberData(nameof(Patterns))]
    public void The_store_stays_within_its_bound_and_levels_off(Pattern pattern)
    {
        for (ulong seed = Seeds.First; seed < Seeds.First + (ulong)Seeds.QuickRounds(5); seed++)
            Run(pattern, seed);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Leaves_are_merged_when_their_values_shrink(bool isShuffled)
    {
        const int keys = 4000;
        using var workload = new WorkloadStore(new SimulatedDisk(new SplittableRandom(1)).Root, new MvccOptions { PageSizeBytes = 4096 });
        workload.Write(Enumerable.Range(0, keys).Select(key => ((long)key, 800)));

        workload.Write(Enumerable.Range(0, keys).Select(key => (isShuffled ? Scatter(key, keys) : key, 10)));
        workload.Write(Enumerable.Repeat((0L, 10), WorkloadStore.RevisionsKept));
        workload.Idle();

        Assert.InRange(workload.Store.UsedBytes, 0, SpaceFactorMax * keys * (WorkloadStore.KeyBytes + 10 + VersionOverheadBytes));
        workload.AssertMatchesModel();
    }

    [Fact]
    public void Descending_keys_after_a_full_leaf_share_their_leaves()
    {
        const int keys = 256;
        using var workload = new WorkloadStore(new SimulatedDisk(new SplittableRandom(1)).Root);
        // The largest number of ascending keys at which the leaf has not split.
        int ascendingKeys = 0;
        for (; ascendingKeys < keys && !HasSeveralLeaves(workload); ascendingKeys++)
            workload.WriteBatch([(ascendingKeys, 10)]);
        workload.WriteBatch([(--ascendingKeys, -1)]);

        for (int key = keys - 1; key >= ascendingKeys; key--)
            workload.WriteBatch([(key, 10)]);

        Assert.InRange(workload.Store.UsedBytes, 0, FixedBytes);
        workload.AssertMatchesModel();
    }

    private static bool HasSeveralLeaves(WorkloadStore workload)
    {
        using MvccReadTransaction view = workload.Store.BeginRead();
        view.VersionReader.PageReader.Pin();
        return workload.KeyCount > 0 && !view.VersionReader.PageReader.GetPage(workload.Trees[MvccTreeId.Keys].Root).IsLeaf;
    }

    private static void Run(Pattern pattern, ulong seed)
    {
        SplittableRandom random = new SplittableRandom(seed).Fork(pattern.ToString());
        double storeToCacheRatio = 0.4 * Math.Pow(8, random.NextDouble());
        int valueBytes = random.Range(InlineValueBytesMax / 2, InlineValueBytesMax);
        int keys = (int)(storeToCacheRatio * WorkloadStore.SmallestCacheBytes / (valueBytes + VersionOverheadBytes));
        string context = $"seed {seed}, {keys} keys of {valueBytes} bytes, ratio {storeToCacheRatio:F1}";
        using var workload = new WorkloadStore(new SimulatedDisk(random.Fork("disk")).Root);
        workload.Write(Enumerable.Range(0, keys).Select(key => ((long)key, valueBytes)));
        using IEnumerator<(long, int)> changes = Changes(pattern, keys, valueBytes, random).GetEnumerator();
        bool restarts = random.Chance(0.3);
        List<Dictionary<string, long>> samples = [];
        for (int sample = 0; sample < Samples; sample++)
        {
            workload.Write(Enumerable.Range(0, keys / 2).Select(_ => changes.MoveNext() ? changes.Current : default));
            long bound = SpaceBound(workload, pattern == Pattern.ChangingSizes ? 4 * valueBytes : valueBytes);
            Assert.True(workload.Store.UsedBytes <= bound, $"{context}: {workload.Store.UsedBytes} bytes are in use, more than {bound}");
            Assert.True(workload.BufferedVersionCount <= keys * 7 / 8, $"{context}: {workload.BufferedVersionCount} versions are buffered");
            samples.Add(Measure(workload));
            if (restarts)
                workload.Restart();
        }
        foreach (string structure in samples[0].Keys)
        {
            // A structure that grows with the writes is half as large again after the last third.
            long earlier = samples[..(Samples * 2 / 3)].Max(sizes => sizes[structure]);
            long later = samples[(Samples * 2 / 3)..].Min(sizes => sizes[structure]);
            Assert.True(
                later <= earlier + earlier / 20 + 16, $"{context}: {structure}: {string.Join(' ', samples.Select(sizes => sizes[structure]))}");
        }
        workload.AssertMatchesModel();
    }

    private static long SpaceBound(WorkloadStore workload, int valueBytesMax)
    {
        const int overheadBytes = WorkloadStore.KeyBytes + VersionOverheadBytes;
        long liveBytes = workload.ValueBytes + workload.KeyCount * overheadBytes;
        long historyBytes = WorkloadStore.RevisionsKept * (valueBytesMax + overheadBytes);
        long bufferBytes = workload.KeyCount * 3L / 4 * (Math.Min(valueBytesMax, InlineValueBytesMax) + overheadBytes);
        return SpaceFactorMax * (liveBytes + historyBytes + bufferBytes) + FixedBytes;
    }

    private static Dictionary<string, long> Measure(WorkloadStore workload)
    {
        Dictionary<string, long> sizes = TreeIds.ToDictionary(id => $"entries of tree {id}", id => workload.Trees[id].EntryCount);
        sizes["buffered keys"] = BufferedVersionLookup.EstimateBufferedKeyCount(workload.Trees);
        sizes["fragments"] = workload.Trees[Storage.Pages.MetaPage.FragmentTreeId].EntryCount;
        sizes["pages in use"] = workload.Store.UsedBytes / WorkloadStore.PageBytes;
        sizes["pages of the file"] = workload.Store.FileBytes / WorkloadStore.PageBytes;
        sizes["pending checksums"] = workload.Store.TreeStore.Cache.PendingChecksums.Count;
        return sizes;
    }

    // An endless sequence of changes that keeps the number of keys constant. A negative length deletes the key.
    private static IEnumerable<(long Key, int Length)> Changes(Pattern pattern, int keys, int valueBytes, SplittableRandom random)
    {
        int workingSetKeys = keys / random.Range(4, 12);
        List<long> survivors = [.. Enumerable.Range(0, keys).Select(key => (long)key)];
        for (long step = 0; ; step++)
        {
            yield return pattern switch
            {
                Pattern.FixedWorkingSet => (Scatter(random.Next(workingSetKeys), keys), valueBytes),
                Pattern.MovingWorkingSet => (Scatter(step / 16 + random.Next(workingSetKeys), keys), valueBytes),
                Pattern.Zipf => (Scatter((long)Math.Pow(keys, random.NextDouble()), keys), valueBytes),
                // Some values no longer fit their cells.
                Pattern.ChangingSizes => (random.Next(keys), random.Next(random.Chance(0.2) ? 4 * valueBytes : valueBytes)),
                _ => (keys + step, valueBytes),
            };
            if (pattern == Pattern.Queue)
            {
                // The consumer marks an item before it deletes it.
                yield return (step + keys / 2, valueBytes);
                yield return (step, -1);
            }
            else if (pattern == Pattern.AscendingWithSurvivors)
            {
                int index = random.Next(keys);
                yield return (survivors[index], -1);
                survivors[index] = keys + step;
            }
        }
    }

    // Maps consecutive numbers to keys in different leaves. The factor is a prime above any number of keys, so the mapping is a permutation.
    private static long Scatter(long number, int keys) => number * 104_729 % keys;
}
