using System.Globalization;
using System.IO.Compression;

namespace RaftKv.Released.Tests;

/// <summary>A copy of a part of what one release left behind (tests/Released/README.md), to be opened and written to.</summary>
internal sealed class ReleasedFiles : IDisposable
{
    private static readonly string Folder = Path.Combine(AppContext.BaseDirectory, "Released");

    private readonly TemporaryFolder _directory = new();

    /// <summary>Copies a store, with what the release saw in it, or a single file.</summary>
    public ReleasedFiles(string release, params string[] names)
    {
        using ZipArchive archive = Open(release, "data.zip");
        foreach (ZipArchiveEntry entry in archive.Entries)
        {
            string name = entry.FullName.Split('/', '.')[0];
            if (!names.Contains(name) && name != "written")
                continue;
            string path = PathOf(entry.FullName);
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            if (entry.Name.Length > 0)
                Copy(entry, path);
        }
    }

    /// <summary>When the files were written. Their keys expire by date, so a test that reads such keys sets its clock to this time.</summary>
    public DateTimeOffset WrittenAt =>
        DateTimeOffset.Parse(File.Exists(PathOf("written.txt")) ? Seen("written") : "2026-12-27T20:00:00Z", CultureInfo.InvariantCulture);

    /// <summary>The commits of the releases whose data this run opens.</summary>
    public static TheoryData<string> Releases() => Since("0.0");

    /// <summary>The releases that had a server and RaftKv.Hosting: all but the first.</summary>
    public static TheoryData<string> ReleasesWithHosts() => Since("0.1");

    /// <summary>The releases that had <c>Peers</c>, replicated objects, continuous backups and log stores.</summary>
    public static TheoryData<string> ReleasesWithObjects() => Since("0.1-2");

    /// <summary>The releases that had failure records, migrations, expiring keys and the Orleans providers.</summary>
    public static TheoryData<string> ReleasesWithShops() => Since("0.2");

    /// <summary>The releases that had packed values, encrypted backups, erasure, jobs and queues with retries.</summary>
    public static TheoryData<string> ReleasesWithJobs() => Since("0.3");

    /// <summary>The releases that had machine format 8, dated and paused work, and <c>InMemoryStateMachine</c>.</summary>
    public static TheoryData<string> ReleasesWithPauses() => Since("0.4");

    /// <summary>The releases that had machine format 9 and <c>LocalStore</c>.</summary>
    public static TheoryData<string> ReleasesWithLocalStores() => Since("0.5");

    /// <summary>The releases whose <c>LocalStore</c> had small log segments and backups.</summary>
    public static TheoryData<string> ReleasesWithLocalBackups() => Since("0.6");

    /// <summary>The releases that left forced clusters, and members with sparse sessions.</summary>
    public static TheoryData<string> ReleasesWithRecoveries() => Since("0.7");

    /// <summary>The releases that had machine format 10, backups of any state machine, and the files joined-G-I and initial-state-G.</summary>
    public static TheoryData<string> ReleasesWithMachineBackups() => Since("0.8");

    /// <summary>The releases that had groups in queues, and partitions.</summary>
    public static TheoryData<string> ReleasesWithGroups() => Since("0.11");

    /// <summary>Opens one of a release's archives.</summary>
    public static ZipArchive Open(string release, string archive) => ZipFile.OpenRead(Path.Combine(Folder, release, archive));

    public string PathOf(string name) => Path.Combine(_directory.Path, name);

    /// <summary>What the release itself saw in one of its stores.</summary>
    public string Seen(string store) => File.ReadAllText(PathOf(store + ".txt"));

    /// <summary>The revisions of a backup chain that the release has described.</summary>
    public long[] SavedRevisions(string chain) =>
    [
        .. _directory.Info.EnumerateFiles($"{chain}.*.txt")
            .Select(file => long.Parse(file.Name.Split('.')[1], CultureInfo.InvariantCulture)).Distinct(),
    ];

    /// <summary>Restores a revision of a backup chain, or with 0 its newest state, and opens the result.</summary>
    public Task<KeyValueStore> RestoreAsync(string chain, long revision, string? key = null)
    {
        KeyValueStoreOptions options = Layout.Alone(PathOf($"restored-{revision}"), "restored");
        RestorePoint.Find(new RestoreOptions { Folder = PathOf(chain), Revision = revision, EncryptionKey = key }).Restore(options);
        return KeyValueStore.OpenAsync(options);
    }

    public void Dispose() => _directory.Dispose();

    // Most of a log is space that was never written: it becomes a hole.
    private static void Copy(ZipArchiveEntry entry, string path)
    {
        using Stream source = entry.Open();
        using FileStream copy = File.Create(path);
        copy.SetLength(entry.Length);
        byte[] block = new byte[64 * 1024];
        for (int count; (count = source.ReadAtLeast(block, block.Length, throwOnEndOfStream: false)) > 0;)
        {
            if (block.AsSpan(0, count).ContainsAnyExcept((byte)0))
                copy.Write(block, 0, count);
            else
                copy.Seek(count, SeekOrigin.Current);
        }
    }

    // The quick tests open the files of the first release and of the last.
    private static TheoryData<string> Since(string version) =>
    [
        .. ReleaseManifest.Checked(version, "data")
            .Select(static commit => LongAttribute.Row(commit, commit != ReleaseManifest.All[0] && commit != ReleaseManifest.Last)),
    ];
}
