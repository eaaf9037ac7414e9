using System.Net;
using System.Security.Cryptography;
using System.Text;
using RaftKv.Backups;
using RaftKv.Cli.Directories;
using RaftKv.Etcd.Takeover;
using RaftKv.Images;
using RaftKv.Node;
using RaftKv.Node.Persistence;

namespace RaftKv.Cli.Takeover;

/// <summary>
/// A copy of a stopped member's store that runs as a one-member cluster. It applies the member's whole log, including entries not known to be
/// committed, and leaves the original unchanged.
/// </summary>
internal sealed class OfflineStoreCopy : IAsyncDisposable
{
    private const string ClusterName = "copy";

    private readonly string _folder;
    private readonly KeyValueStore _store;

    private OfflineStoreCopy(string folder, KeyValueStore store, StoreStateSummary state) => (_folder, _store, StateSummary) = (folder, store, state);

    public StoreStateSummary StateSummary { get; }

    /// <summary>Copies a store and its log into a folder, and opens the copy. Leftovers of an interrupted call are removed first.</summary>
    public static async Task<OfflineStoreCopy> OpenAsync(string originalPath, string? logDirectory, string folder)
    {
        KeyValueStore? store = null;
        try
        {
            DeleteFolder(folder);
            CopyFolder(originalPath, folder);
            if (WalDirectoryLocator.FindForStoppedMember(originalPath, logDirectory) is { } logPath
                && logPath != Path.GetFullPath(Path.Combine(originalPath, "wal")))
                CopyFolder(logPath, Path.Combine(folder, "wal"));
            ForcedCluster forcedCluster = ClusterRecovery.ForceNewCluster(
                ForcedClusterStore.CreateNodeOptions(new() { DataDirectory = folder }, raise: RevisionRaise.Never, acceptsDamage: true),
                usesRecordedLog: false, ClusterName);
            store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
            {
                DataDirectory = folder,
                ClusterId = ClusterName,
                NodeId = forcedCluster.NodeId,
                Listen = new IPEndPoint(IPAddress.Loopback, 0),
                RequestTimeout = TimeSpan.FromMinutes(10),
            }).ConfigureAwait(false);
            using StoreImage image = await store.OpenImageAsync().ConfigureAwait(false);
            return new OfflineStoreCopy(folder, store, StoreStateSummary.Of(EtcdSummary.Of(image)));
        }
        catch
        {
            if (store is not null)
                await store.DisposeAsync().ConfigureAwait(false);
            DeleteFolder(folder);
            throw;
        }
    }

    /// <summary>Whether this store is a continuation of another: it once had the same state, and only keys have changed since.</summary>
    public async Task<bool> IsContinuationOfAsync(OfflineStoreCopy earlierCopy)
    {
        long revision = earlierCopy.StateSummary.Revision;
        if (revision > StateSummary.Revision || earlierCopy.StateSummary != StateSummary with { Revision = revision })
            return false;
        try
        {
            return await HashKeyValuesAtAsync(revision).ConfigureAwait(false) == await earlierCopy.HashKeyValuesAtAsync(revision)
                .ConfigureAwait(false);
        }
        catch (CompactedException)
        {
            return false;       // The history needed for the comparison is gone.
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _store.DisposeAsync().ConfigureAwait(false);
        DeleteFolder(_folder);
    }

    /// <summary>Deletes a folder of copies, if it exists.</summary>
    public static void DeleteFolder(string folder)
    {
        if (PathProbe.DirectoryExists(folder))
            RetryingFileOperations.DeleteDirectory(folder);
    }

    /// <summary>Copies the matching files of a folder, if it exists. Files that disappear during the copy are skipped.</summary>
    public static void CopyFolder(string from, string to, string pattern = "*")
    {
        OwnerOnlyFiles.CreateDirectory(to);
        if (!PathProbe.DirectoryExists(from))
            return;
        foreach (string folder in Directory.GetDirectories(from, pattern))
            CopyFolder(folder, Path.Combine(to, Path.GetFileName(folder)));
        foreach (string file in Directory.GetFiles(from, pattern).Order(StringComparer.Ordinal))
        {
            try
            {
                using FileStream source = new(file, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
                using FileStream copy = OwnerOnlyFiles.Create(Path.Combine(to, Path.GetFileName(file)));
                source.CopyTo(copy);
            }
            catch (FileNotFoundException)
            {
                // A running etcd removes old files.
            }
        }
    }

    private async Task<string> HashKeyValuesAtAsync(long revision)
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        await foreach (KeyValue pair in _store.EnumerateAsync(KeyRange.All, new RangeOptions { Revision = revision }).ConfigureAwait(false))
        {
            hash.AppendData(Encoding.ASCII.GetBytes($"{pair.Key.Length} {pair.Value.Length} {pair.ModRevision} {pair.Lease} "));
            hash.AppendData(pair.Key.Span);
            hash.AppendData(pair.Value.Span);
        }
        return Convert.ToHexString(hash.GetHashAndReset());
    }
}
