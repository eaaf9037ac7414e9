using Grpc.Core;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;

namespace RaftKv.Client.Calls;

/// <summary>Reads the store's record of a restore, and the identity of its cluster.</summary>
internal static class RestoreRecordReader
{
    public static ValueTask<RestoreRecord> ReadAsync(RetryingCallRunner callRunner, CancellationToken cancellationToken) =>
        callRunner.RunAsync(
            CallRetryKind.Read,
            static async attempt => (await TryReadAsync(attempt.Endpoint, attempt.Options).ConfigureAwait(false))?.Restore ?? default,
            cancellationToken);

    /// <summary>Reads the ID of the history. For a server that reports no identity, etcd's cluster ID is the closest substitute.</summary>
    public static ValueTask<HistoryId> ReadHistoryIdAsync(RetryingCallRunner callRunner, CancellationToken cancellationToken) =>
        callRunner.RunAsync(
            CallRetryKind.Read,
            static async attempt =>
            {
                HistoryId history = await TryReadAsync(attempt.Endpoint, attempt.Options).ConfigureAwait(false) ?? default;
                if (history.Cluster != 0)
                    return history;
                MemberListResponse members = await attempt.Endpoint.ClusterClient.MemberListAsync(new(), attempt.Options).ConfigureAwait(false);
                return history with { Cluster = (long)(members.Header?.ClusterId ?? 0) };
            },
            cancellationToken);

    /// <summary>Returns null if the server is etcd, or a proxy that forwards only etcd's calls.</summary>
    public static async Task<HistoryId?> TryReadAsync(EndpointConnection connection, CallOptions options)
    {
        try
        {
            GetRestoreResponse response = await connection.WritesClient.GetRestoreAsync(new(), options).ConfigureAwait(false);
            return new HistoryId(response.ClusterIdentity, new RestoreRecord(response.Revision));
        }
        catch (RpcException refusal) when (refusal.Status.DebugException is null
            && RpcErrorClassifier.Classify(refusal).RetryMode is RetryMode.Never or RetryMode.OnAnotherMember)
        {
            return null;
        }
    }
}
