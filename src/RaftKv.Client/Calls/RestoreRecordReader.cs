using Grpc.Core;
using RaftKv.Etcd.Wire;

namespace RaftKv.Client.Calls;

/// <summary>Reads the store's record of a restore.</summary>
internal static class RestoreRecordReader
{
    public static ValueTask<RestoreRecord> ReadAsync(RetryingCallRunner callRunner, CancellationToken cancellationToken) =>
        callRunner.RunAsync(CallRetryKind.Read, SendAsync, cancellationToken);

    private static async Task<RestoreRecord> SendAsync(CallAttempt attempt)
    {
        try
        {
            GetRestoreResponse response = await attempt.Endpoint.WritesClient.GetRestoreAsync(new(), attempt.Options).ConfigureAwait(false);
            return new RestoreRecord(response.Revision);
        }
        catch (RpcException refusal) when (refusal.Status.DebugException is null
            && refusal.StatusCode is StatusCode.Unimplemented or StatusCode.PermissionDenied)
        {
            // The server is etcd, an older release, or a proxy that forwards only etcd's calls. None of them has a record to report.
            return default;
        }
    }
}
