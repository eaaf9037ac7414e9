using RaftKv.Storage.Disk;
using RaftKv.Storage.Local;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Released.Tests;

/// <summary>A local store of an earlier release opens with all its keys and its history, and accepts commits.</summary>
public sealed class ReleasedLocalStoreTests
{
    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithLocalStores), MemberType = typeof(ReleasedFiles))]
    public void A_closed_local_store_opens_with_all_its_data(string release) => OpensWhole(release, "local-closed", needsLog: false);

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithLocalStores), MemberType = typeof(ReleasedFiles))]
    public void A_killed_local_store_replays_its_log(string release) => OpensWhole(release, "local-killed", needsLog: true);

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithLocalBackups), MemberType = typeof(ReleasedFiles))]
    public void A_killed_local_store_replays_its_small_log(string release) => OpensWhole(release, "local-small", needsLog: true);

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithLocalBackups), MemberType = typeof(ReleasedFiles))]
    public void A_backup_opens_with_all_its_data(string release) => OpensWhole(release, "local-backup", needsLog: false);

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithLocalBackups), MemberType = typeof(ReleasedFiles))]
    public void A_backup_opens_read_only_and_passes_the_check(string release)
    {
        using ReleasedFiles files = new(release, "local-backup");
        using LocalStore store = LocalStore.Open(files.PathOf("local-backup"), new LocalStoreOptions { ReadOnly = true });
        Assert.Equal(files.Seen("local-backup"), Contents.Describe(store));
        Assert.Empty(store.Check().Defects);
    }

    private static void OpensWhole(string release, string name, bool needsLog)
    {
        using ReleasedFiles files = new(release, name);
        long checkpointRevision = ReadCheckpointRevision(files.PathOf(name));
        for (int start = 0; start < 2; start++)
        {
            using LocalStore store = LocalStore.Open(files.PathOf(name));
            Assert.Equal(files.Seen(name), Contents.Describe(store));
            Assert.Equal(needsLog, checkpointRevision < store.Revision);
        }

        using (LocalStore store = LocalStore.Open(files.PathOf(name)))
            Assert.Equal(store.Revision + 1, store.Put("later", "today"));
        using LocalStore again = LocalStore.Open(files.PathOf(name));
        Assert.Equal("today", again.Get("later")?.ValueText);
    }

    private static long ReadCheckpointRevision(string path)
    {
        string file = Directory.GetFiles(path, MvccStore.FileName, SearchOption.AllDirectories).Single();
        using IStorageDirectory directory = OsDirectory.Open(Path.GetDirectoryName(file)!);
        using MvccStore store = MvccStore.Open(directory, new MvccOptions());
        return store.Revision;
    }
}
