using RaftKv.Etcd.Snapshots;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Members;
using RaftKv.EtcdFiles.Snapshots;
using RaftKv.Images;

namespace RaftKv.Etcd.Takeover;

/// <summary>Exports a store as etcd data directories, to migrate back to etcd.</summary>
internal static class EtcdExport
{
    /// <summary>Writes a data directory for each member. The cluster and its members keep their IDs, and the term does not fall.</summary>
    /// <param name="store">A member's store.</param>
    /// <param name="folder">
    /// The output folder. It gets one subfolder per member, named after the member. A single member is written to the folder itself.
    /// </param>
    /// <param name="progress">Receives the number of bytes written to a directory and its total size. May be null.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The directories, and the revision that they contain.</returns>
    /// <exception cref="EtcdFileException">The output already exists.</exception>
    public static async Task<(IReadOnlyList<string> Directories, long Revision)> WriteAsync(
        KeyValueStore store, string folder, Action<long, long>? progress = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        using StoreImage image = await store.OpenImageAsync(serializable: true, cancellationToken).ConfigureAwait(false);
        long revision = image.Revision;
        using StoreImageToEtcdAdapter content = new(image, NearestExistingAncestor(folder), cancellationToken);
        if (content.Members.Count == 0)
            throw new EtcdFileException(folder, "cannot be written: the store has no record of its members; start it once with raftkv serve.");
        return (EtcdFolders.Write(folder, content.ClusterId, content.Members, content, (ulong)store.Status.Term.Value, progress), revision);
    }

    /// <summary>Writes a member's data as an etcd snapshot with its digest: keys and their history, leases, users and alarms.</summary>
    /// <param name="store">A member's store.</param>
    /// <param name="destination">The stream to write to.</param>
    /// <param name="temporaryFolder">The folder for a temporary file, which is needed to sort a large store.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public static async Task WriteSnapshotAsync(
        KeyValueStore store, Stream destination, string temporaryFolder, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentNullException.ThrowIfNull(destination);
        using StoreImage image = await store.OpenImageAsync(serializable: true, cancellationToken).ConfigureAwait(false);
        using StoreImageToEtcdAdapter content = new(image, temporaryFolder, cancellationToken);
        byte[] digest = new EtcdSnapshotWriter(content, []).Write(destination);
        await destination.WriteAsync(digest, cancellationToken).ConfigureAwait(false);
    }

    // Returns the nearest existing ancestor. The temporary file cannot go in the output folder, which must be empty.
    private static string NearestExistingAncestor(string path)
    {
        string? parent = Path.GetDirectoryName(Path.TrimEndingDirectorySeparator(Path.GetFullPath(path)));
        while (parent is not null && !Directory.Exists(parent))
            parent = Path.GetDirectoryName(parent);
        return parent ?? Path.GetTempPath();
    }
}
