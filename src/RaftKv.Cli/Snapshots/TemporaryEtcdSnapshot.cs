using RaftKv.Cli.Tools;
using RaftKv.Etcd.Takeover;

namespace RaftKv.Cli.Snapshots;

/// <summary>
/// A store's backup, converted to an etcd snapshot in a temporary folder. It has the content that the store's etcd API would have sent.
/// </summary>
internal sealed class TemporaryEtcdSnapshot : IDisposable
{
    private readonly DirectoryInfo _folder = ScratchFolder.Create("restore");

    private TemporaryEtcdSnapshot()
    {
    }

    /// <summary>The snapshot's file.</summary>
    public string SnapshotPath => Path.Combine(_folder.FullName, "snapshot.db");

    public static async Task<TemporaryEtcdSnapshot> CreateAsync(string backupPath, CancellationToken cancellationToken)
    {
        TemporaryEtcdSnapshot temporarySnapshot = new();
        try
        {
            KeyValueStoreOptions options = new() { DataDirectory = Path.Combine(temporarySnapshot._folder.FullName, "store") };
            await using (FileStream source = File.OpenRead(backupPath))
                StoreRecovery.Restore(options, source, revisionBump: 0);
            await using KeyValueStore store = await KeyValueStore.OpenAsync(options, cancellationToken);
            await using FileStream snapshot = OwnerOnlyFiles.Create(temporarySnapshot.SnapshotPath);
            await EtcdExport.WriteSnapshotAsync(store, snapshot, temporarySnapshot._folder.FullName, cancellationToken);
            return temporarySnapshot;
        }
        catch
        {
            temporarySnapshot.Dispose();
            throw;
        }
    }

    public void Dispose() => _folder.Delete(recursive: true);
}
