using Google.Protobuf;
using Grpc.Core;
using RaftKv.Client.Calls;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;

namespace RaftKv.Client.Watching;

/// <summary>
/// Notices, before watches resume, that the cluster was restored since their last stream. They would otherwise wait for a future revision, or
/// continue in another history. Used by one task at a time.
/// </summary>
/// <remarks>
/// The history has changed if the store's record of a restore or its cluster's identity differs, or if its revision is below one that a stream has
/// reported. The last test also works on etcd. It uses a linearizable read, so a lagging member does not pass for a restore.
/// </remarks>
internal sealed class HistoryChangeDetector
{
    private RestoreRecord? _restore;
    private long? _cluster;
    private long _highestRevision;

    public void Observe(WatchResponse response) => _highestRevision = Math.Max(_highestRevision, response.Header?.Revision ?? 0);

    /// <summary>Forgets the history, because no watch depends on it.</summary>
    public void Reset() => (_restore, _cluster, _highestRevision) = (null, null, 0);

    /// <summary>Returns the store's current revision if its history has changed, and otherwise null.</summary>
    /// <param name="connection">The endpoint of the next stream.</param>
    /// <param name="options">The credentials and the cancellation.</param>
    /// <param name="watchedKeys">A key of each watch. The user may have no permission for other keys.</param>
    /// <exception cref="RpcException">The endpoint has failed, or has rejected the token.</exception>
    public async Task<long?> FindChangeAsync(EndpointConnection connection, CallOptions options, IReadOnlyList<ByteString> watchedKeys)
    {
        HistoryId? history = await RestoreRecordReader.TryReadAsync(connection, options).ConfigureAwait(false);
        RestoreRecord? restore = history?.Restore;
        long? cluster = history is { Cluster: not 0 } known ? known.Cluster : null;
        long? revision = _highestRevision == 0 ? null : await ReadRevisionAsync(connection, options, watchedKeys).ConfigureAwait(false);
        bool hasChanged = revision < _highestRevision || (restore is not null && _restore is not null && restore != _restore)
            || (cluster is not null && _cluster is not null && cluster != _cluster);
        _restore = restore ?? _restore;
        _cluster = cluster ?? _cluster;
        if (!hasChanged)
            return null;
        _highestRevision = 0;
        return revision;
    }

    // Returns null if every key is refused. The watches are then refused too, and report why.
    private static async Task<long?> ReadRevisionAsync(EndpointConnection connection, CallOptions options, IReadOnlyList<ByteString> keys)
    {
        foreach (ByteString key in keys)
        {
            try
            {
                return (await connection.KvClient.RangeAsync(new RangeRequest { Key = key, CountOnly = true }, options).ConfigureAwait(false))
                    .Header.Revision;
            }
            catch (RpcException refusal) when (refusal.Status.DebugException is null
                && refusal.StatusCode is StatusCode.PermissionDenied or StatusCode.InvalidArgument or StatusCode.Unimplemented)
            {
                continue;
            }
        }
        return null;
    }
}
