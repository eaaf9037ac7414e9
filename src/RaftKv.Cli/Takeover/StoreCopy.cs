using System.Net;
using System.Security.Cryptography;
using System.Text;
using RaftKv.Cli.Directories;
using RaftKv.Etcd.Takeover;
using RaftKv.Images;
using RaftKv.Node;

namespace RaftKv.Cli.Takeover;

/// <summary>
/// A copy of a stopped member's store that runs as a cluster of its own. So it shows all that the member's log has, also what the member did not
/// know to be committed, and the member stays as it is.
/// </summary>
internal sealed class StoreCopy : IAsyncDisposable
{
    private const string ClusterName = "copy";

    private readonly string _folder;
    private readonly KeyValueStore _store;

    private StoreCopy(string folder, KeyValueStore store, StateMark state) => (_folder, _store, State) = (folder, store, state);

    public StateMark State { get; }

    /// <summary>Copies a store with its log into a folder, in place of what an interrupted call left there, and opens the copy.</summary>
    public static async Task<StoreCopy> OpenAsync(string original, string? logDirectory, string folder)
    {
        KeyValueStore? store = null;
        try
        {
            Remove(folder);
            Copy(original, folder);
            if (LogFolder.Find(original, logDirectory) is { } log && log != Path.GetFullPath(Path.Combine(original, "wal")))
                Copy(log, Path.Combine(folder, "wal"));
            ForcedCluster alone = StoreRecovery.ForceNewCluster(new KeyValueStoreOptions { DataDirectory = folder }, ClusterName);
            store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
            {
                DataDirectory = folder,
                ClusterId = ClusterName,
                NodeId = alone.NodeId,
                Listen = new IPEndPoint(IPAddress.Loopback, 0),
                RequestTimeout = TimeSpan.FromMinutes(10),
            }).ConfigureAwait(false);
            using StoreImage image = await store.OpenImageAsync().ConfigureAwait(false);
            return new StoreCopy(folder, store, StateMark.Of(EtcdSummary.Of(image)));
        }
        catch
        {
            if (store is not null)
                await store.DisposeAsync().ConfigureAwait(false);
            Remove(folder);
            throw;
        }
    }

    /// <summary>Whether this store once was what another one is, and differs from it by later changes of keys alone.</summary>
    public async Task<bool> ContinuesAsync(StoreCopy earlier)
    {
        long revision = earlier.State.Revision;
        if (revision > State.Revision || earlier.State != State with { Revision = revision })
            return false;
        try
        {
            return await HashAsync(revision).ConfigureAwait(false) == await earlier.HashAsync(revision).ConfigureAwait(false);
        }
        catch (CompactedException)
        {
            return false;       // it cannot be told any more
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _store.DisposeAsync().ConfigureAwait(false);
        Remove(_folder);
    }

    /// <summary>Removes a folder that holds nothing but copies, if it is there.</summary>
    public static void Remove(string folder)
    {
        if (Directory.Exists(folder))
            BusyFiles.DeleteDirectory(folder);
    }

    /// <summary>Copies a folder, if it is there, with those of its files that are wanted. One that goes away meanwhile is left out.</summary>
    public static void Copy(string from, string to, string pattern = "*")
    {
        PrivateFiles.CreateDirectory(to);
        if (!Directory.Exists(from))
            return;
        foreach (string folder in Directory.GetDirectories(from, pattern))
            Copy(folder, Path.Combine(to, Path.GetFileName(folder)));
        foreach (string file in Directory.GetFiles(from, pattern).Order(StringComparer.Ordinal))
        {
            try
            {
                using FileStream source = new(file, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
                using FileStream copy = PrivateFiles.Create(Path.Combine(to, Path.GetFileName(file)));
                source.CopyTo(copy);
            }
            catch (FileNotFoundException)
            {
                // An etcd that runs removes old files.
            }
        }
    }

    private async Task<string> HashAsync(long revision)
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
