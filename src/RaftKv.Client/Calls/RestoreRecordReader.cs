using Grpc.Core;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;

namespace RaftKv.Client.Calls;

/// <summary>Reads the store's record of a restore.</summary>
internal static class RestoreRecordReader
{
    public static ValueTask<RestoreRecord> ReadAsync(RetryingCallRunner callRunner, CancellationToken cancellationToken) =>
        callRunner.RunAsync(
            CallRetryKind.Read, static async attempt => await TryReadAsync(attempt.Endpoint, attempt.Options).ConfigureAwait(false) ?? default,
            cancellationToken);

    /// <summary>Returns null if the server is etcd, an older release, or a proxy that forwards only etcd's calls.</summary>
    public static async Task<RestoreRecord?> TryReadAsync(EndpointConnection connection, CallOptions options)
    {
        try
        {
            GetRestoreResponse response = await connection.WritesClient.GetRestoreAsync(new(), options).ConfigureAwait(false);
            return new RestoreRecord(response.Revision);
        }
        catch (RpcException refusal) when (refusal.Status.DebugException is null
            && RpcErrorClassifier.Classify(refusal).RetryMode is RetryMode.Never or RetryMode.OnAnotherMember)
        {
            return null;
        }
    }
}
