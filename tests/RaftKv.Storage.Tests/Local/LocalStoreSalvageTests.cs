using System.Text;
using RaftKv.Raft;
using RaftKv.Storage.Local;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;
using static RaftKv.Storage.Tests.Local.LocalWorld;

namespace RaftKv.Storage.Tests.Local;

/// <summary>A damaged store gives all its data or an error. After a salvage, every key is right or is reported as possibly lost.</summary>
public sealed class LocalStoreSalvageTests
{
    private const int PageBytes = 1024;
    private const int Commits = 60;

    private static readonly LocalStoreOptions Small =
        new() { RunsInline = true, CacheBytes = 1 << 20, PageSizeBytes = PageBytes, SegmentBytes = 64 << 10, LogIdentity = 1 };

    private readonly SimulatedDisk _original = NewDisk();
    private Dictionary<string, string> _content = [], _contentBeforeLastWrite = [];

    [Long]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void No_damaged_page_gives_a_wrong_result(bool closes)
    {
        long pages = Write(closes) / PageBytes;
        int[] wrongKeys = [.. Enumerable.Range(0, (int)pages).Select(page => Try(disk => disk.Corrupt(MvccStore.FileName, page * PageBytes + 99)))];
        Assert.Contains(wrongKeys, count => count > 0);
        Assert.All(wrongKeys[..8], count => Assert.Equal(0, count));     // the meta pages
    }

    [Long]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void No_damaged_log_record_gives_a_wrong_result_except_in_the_last_write_before_a_crash(bool closes)
    {
        Write(closes);
        int[] wrongKeys =
        [
            .. from name in Segments(_original)
               from record in WalInspector.Records(_original.Root, name)
               from offset in new[] { 9, WalRecordHeader.SizeBytes + record.StoredBytes - 1 }
               let isLastWrite = !closes && record is { Type: "Entry", Index: Commits }
               select Try(disk => disk.Corrupt(name, record.Offset + offset), isLastWrite ? _contentBeforeLastWrite : _content),
        ];
        Assert.InRange(wrongKeys.Max(), closes ? 0 : 1, closes ? 0 : 3);
    }

    [Fact]
    public void No_missing_truncated_or_headless_file_gives_a_wrong_result()
    {
        Write(closes: false);
        Assert.All(_original.Files(), name =>
        {
            byte[] bytes = _original.ReadFile(name);
            Try(disk => disk.Root.Delete(name));
            Try(disk => disk.WriteFile(name, bytes.AsSpan(0, bytes.Length / 8)));
            Assert.Equal(0, Try(disk => disk.WriteFile(name, [.. new byte[4096], .. bytes.Skip(4096)])));
        });
    }

    [Long]
    [Fact]
    public void An_interrupted_salvage_is_complete_or_else_is_refused_and_can_be_repeated()
    {
        Write(closes: false);
        SimulatedDisk target = NewDisk();
        CrashExplorer explorer = new(target, new SplittableRandom(1), statesMax: 3);
        explorer.Watch(state =>
        {
            if (!state.Root.Exists(LocalDirectory.MarkerFileName))
            {
                if (state.Files().Count > 0)
                    Assert.Throws<StorageIoException>(() => Open(state));
                LocalSalvage.Copy(_original.Root, () => state.Root, Small, progress: null);
            }
            using LocalStore store = Open(state);
            Assert.Equal(_content, Content(store));
        });
        LocalSalvage.Copy(_original.Root, () => target.Root, Small, progress: null);
        Assert.True(explorer.States > 100, $"only {explorer.States} states");
    }

    private static Dictionary<string, string> Content(LocalStore store) =>
        store.List("").ToDictionary(entry => entry.KeyText, entry => $"{entry.ModRevision} {Convert.ToHexString(entry.Value.Span)}");

    private static bool Covers(StoreSalvageLoss loss, ReadOnlySpan<byte> key) => loss.Part == StoreSalvagePart.Keys
        && key.SequenceCompareTo(loss.FirstKey.Span) >= 0 && (loss.EndKey.IsEmpty || key.SequenceCompareTo(loss.EndKey.Span) < 0);

    // Returns the used length of the store's file.
    private long Write(bool closes)
    {
        using (LocalStore store = LocalStore.OpenIn(_original.Root, Small))
        {
            for (int i = 1; i <= Commits; i++)
            {
                _contentBeforeLastWrite = _content;
                store.Commit(i % 7 == 0
                    ? new LocalBatch().DeletePrefix($"new/{i / 7:D2}")
                    : new LocalBatch().Put($"new/{i:D2}", Value(i, 60)).Put($"old/{i % 25}", Value(i, i % 9 == 0 ? 13_000 : 90)).Put("new/07", ""));
                _content = Content(store);
                if (i == 35)
                    store.Engine.Checkpoint();
            }
            Assert.Equal(Commits + 1, store.Revision);
            if (!closes)
                _original.Kill();
        }
        return StoreInspector.Inspect(_original.Root).FileBytes;
    }

    // Damages a copy, opens it, and salvages it. Returns the number of keys that are wrong after the salvage.
    private int Try(Action<SimulatedDisk> damage, Dictionary<string, string>? expected = null)
    {
        expected ??= _content;
        SimulatedDisk disk = CopyOf(_original), target = NewDisk();
        damage(disk);
        long operations = disk.Operations;
        string? remedy = LocalCheck.OfClosedStore(disk.Root, progress: null).Remedy;
        LocalSalvageReport report = LocalSalvage.Copy(disk.Root, () => target.Root, Small, progress: null);
        Assert.Equal(operations, disk.Operations);
        try
        {
            using LocalStore store = LocalStore.OpenIn(disk.Root, Small);
            Assert.Equal(expected, Content(store));
        }
        catch (StorageCorruptException)
        {
            Assert.Contains("salvage", remedy);
        }

        using LocalStore salvaged = Open(target);
        Dictionary<string, string> found = Content(salvaged);
        string[] wrongKeys = [.. expected.Keys.Union(found.Keys).Where(key => expected.GetValueOrDefault(key) != found.GetValueOrDefault(key))];
        Assert.All(wrongKeys, key => Assert.True((salvaged.Get(key)?.ModRevision ?? 1) <= report.StaleThroughRevision
            || (!found.ContainsKey(key) && report.Losses.Any(loss => Covers(loss, Encoding.UTF8.GetBytes(key))))));
        Assert.Equal((found.Count, report.Revision + 1), (report.Keys, salvaged.Commit(new LocalBatch().DeletePrefix("old/").Put("new/59", ""))));
        Assert.Empty(salvaged.Check().Defects);
        return wrongKeys.Length;
    }
}
