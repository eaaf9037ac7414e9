using Grpc.Core;
using RaftKv.Node;

namespace RaftKv.Etcd.Errors;

/// <summary>Translates the store's exceptions to etcd's errors.</summary>
internal static class EtcdErrorMapper
{
    /// <summary>Returns the status for an exception, or null if the exception is unexpected.</summary>
    /// <param name="exception">What was thrown.</param>
    /// <param name="isRead">Whether the call only reads. etcd reports a missing leader differently for reads and writes.</param>
    public static Status? Translate(Exception exception, bool isRead) => exception switch
    {
        RpcException rpcError => rpcError.Status,
        InvalidRequestException invalidRequest => Translate(invalidRequest),
        CompactedException => EtcdErrorStatus.Compacted,
        FutureRevisionException => EtcdErrorStatus.FutureRevision,
        RaftKvException error => Translate(error, isRead),
        ObjectDisposedException => EtcdErrorStatus.Stopped,
        OperationCanceledException => EtcdErrorStatus.Canceled,
        // The client's connection broke. The store reports its own I/O errors with other exception types.
        IOException => EtcdErrorStatus.Canceled,
        _ => null,
    };

    private static Status Translate(InvalidRequestException invalidRequest) => invalidRequest.Error switch
    {
        RequestError.KeyEmpty => EtcdErrorStatus.KeyNotProvided,
        RequestError.RequestTooLarge => EtcdErrorStatus.RequestTooLarge,
        RequestError.TooManyOperations => EtcdErrorStatus.TooManyOperations,
        RequestError.DuplicateKey => EtcdErrorStatus.DuplicateKey,
        _ => new Status(StatusCode.InvalidArgument, $"etcdserver: {invalidRequest.Message}"),
    };

    private static Status Translate(RaftKvException error, bool isRead) => WriteStatusMessages.ErrorToReport(error) switch
    {
        RaftKvError.Busy => EtcdErrorStatus.TooManyRequests,
        RaftKvError.TooLarge => EtcdErrorStatus.RequestTooLarge,
        RaftKvError.NoLeader => isRead ? EtcdErrorStatus.TimedOut : EtcdErrorStatus.DeadlineExceeded,
        RaftKvError.Timeout => EtcdErrorStatus.TimedOut,
        RaftKvError.Stopped => EtcdErrorStatus.Stopped,
        RaftKvError.NotLeader => EtcdErrorStatus.NotLeader,
        RaftKvError.LeaseNotFound => EtcdErrorStatus.LeaseNotFound,
        RaftKvError.LeaseTaken => EtcdErrorStatus.LeaseExists,
        RaftKvError.KeyNotFound => EtcdErrorStatus.KeyNotFound,
        RaftKvError.FormatNotActive => EtcdErrorStatus.NotCapable,
        RaftKvError.InvalidTarget => EtcdErrorStatus.BadLeaderTransferee,
        RaftKvError.NoSpace => EtcdErrorStatus.NoSpace,
        RaftKvError.Witness => new Status(StatusCode.Unavailable, WriteStatusMessages.UnsupportedOnWitness),
        // Clients retry after Unavailable, so use other codes for this error, which a retry would only repeat.
        RaftKvError.AnswerTooLarge => error.Outcome switch
        {
            WriteOutcome.Applied => new Status(StatusCode.ResourceExhausted, WriteStatusMessages.ResponseNotKept),
            WriteOutcome.Unknown => new Status(StatusCode.Aborted, WriteStatusMessages.ResponseLostBranchUnknown),
            _ => new Status(StatusCode.InvalidArgument, WriteStatusMessages.ResponseTooLarge),
        },
        RaftKvError.MembershipRefused or RaftKvError.InvalidOptions => new Status(StatusCode.FailedPrecondition, $"etcdserver: {error.Message}"),
        RaftKvError.AccessDenied => EtcdErrorStatus.PermissionDenied,
        _ => new Status(StatusCode.Unavailable, $"etcdserver: {error.Message}"),
    };
}
