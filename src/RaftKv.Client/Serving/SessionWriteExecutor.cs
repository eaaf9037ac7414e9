using Grpc.Core;
using RaftKv.Etcd.Errors;
using RaftKv.Transactions;

namespace RaftKv.Etcd.Services;

/// <summary>Runs a client's write in its session, and reports the outcomes for which etcd has no status.</summary>
internal static class SessionWriteExecutor
{
    public static async ValueTask<T> WriteAsync<T>(KeyValueStore store, Operation operation, WriteId id, CancellationToken cancellationToken)
        where T : OperationResult
    {
        try
        {
            return (T?)await store.WriteOnceAsync(operation, id, cancellationToken).ConfigureAwait(false)
                ?? throw new Status(StatusCode.FailedPrecondition, WriteStatusMessages.UnknownSession).ToException();
        }
        catch (RaftKvException error) when (error.Error == RaftKvError.AnswerTooLarge)
        {
            // A client that does not know a text reports Aborted as an unknown outcome, and does not retry.
            string statusDetail = WriteStatusMessages.ForLostResponse(error, operation);
            bool isKnownToOldClients = statusDetail is WriteStatusMessages.ResponseNotKept or WriteStatusMessages.ResponseTooLarge;
            throw new Status(isKnownToOldClients ? StatusCode.ResourceExhausted : StatusCode.Aborted, statusDetail).ToException();
        }
        catch (RaftKvException error) when (WriteStatusMessages.ErrorToReport(error) == RaftKvError.Busy)
        {
            // This code tells the client that the write was not applied.
            throw new Status(StatusCode.ResourceExhausted, WriteStatusMessages.TooManyRequests).ToException();
        }
    }
}
