using Grpc.Core;

namespace RaftKv.Etcd.Errors;

/// <summary>
/// Runs lock and election calls, and reports their errors with the status code Unknown. etcd does the same: it runs these calls through an internal
/// client, which keeps an error's text but loses its code.
/// </summary>
internal static class GrpcUnknownStatusMapper
{
    public static Task RunAsync(Func<Task> call) => RunAsync(async () =>
    {
        await call().ConfigureAwait(false);
        return true;
    });

    public static async Task<T> RunAsync<T>(Func<Task<T>> call)
    {
        try
        {
            return await call().ConfigureAwait(false);
        }
        catch (Exception e) when (e is not OperationCanceledException && EtcdErrorMapper.Translate(e, isRead: false) is { } status)
        {
            throw new Status(StatusCode.Unknown, status.Detail).ToException();
        }
    }
}
