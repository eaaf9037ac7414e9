using Grpc.Core;
using RaftKv.Node;

namespace RaftKv.Etcd.Errors;

/// <summary>Translates the store's exceptions to etcd's errors.</summary>
internal static class ErrorMap
{
    /// <summary>Returns the status for an exception, or null if the exception is unexpected.</summary>
    /// <param name="exception">What was thrown.</param>
    /// <param name="isRead">Whether the call only reads. etcd reports a missing leader differently for reads and writes.</param>
    public static Status? Translate(Exception exception, bool isRead) => exception switch
    {
        RpcException rpcError => rpcError.Status,
        InvalidRequestException invalid => Translate(invalid),
        CompactedException => EtcdStatus.Compacted,
        FutureRevisionException => EtcdStatus.FutureRevision,
        RaftKvException error => Translate(error, isRead),
        ObjectDisposedException => EtcdStatus.Stopped,
        OperationCanceledException => EtcdStatus.Canceled,
        // The client's connection broke. The store reports its own I/O errors with other exception types.
        IOException => EtcdStatus.Canceled,
        _ => null,
    };

    private static Status Translate(InvalidRequestException invalid) => invalid.Error switch
    {
        RequestError.KeyEmpty => EtcdStatus.KeyNotProvided,
        RequestError.RequestTooLarge => EtcdStatus.RequestTooLarge,
        RequestError.TooManyOperations => EtcdStatus.TooManyOperations,
        RequestError.DuplicateKey => EtcdStatus.DuplicateKey,
        _ => new Status(StatusCode.InvalidArgument, $"etcdserver: {invalid.Message}"),
    };

    private static Status Translate(RaftKvException error, bool isRead) => WriteStatuses.ErrorToReport(error) switch
    {
        RaftKvError.Busy => EtcdStatus.TooManyRequests,
        RaftKvError.TooLarge => EtcdStatus.RequestTooLarge,
        RaftKvError.NoLeader => isRead ? EtcdStatus.TimedOut : EtcdStatus.DeadlineExceeded,
        RaftKvError.Timeout => EtcdStatus.TimedOut,
        RaftKvError.Stopped => EtcdStatus.Stopped,
        RaftKvError.NotLeader => EtcdStatus.NotLeader,
        RaftKvError.LeaseNotFound => EtcdStatus.LeaseNotFound,
        RaftKvError.LeaseTaken => EtcdStatus.LeaseExists,
        RaftKvError.KeyNotFound => EtcdStatus.KeyNotFound,
        RaftKvError.FormatNotActive => EtcdStatus.NotCapable,
        RaftKvError.InvalidTarget => EtcdStatus.BadTransferee,
        RaftKvError.NoSpace => EtcdStatus.NoSpace,
        RaftKvError.Witness => new Status(StatusCode.Unavailable, WriteStatuses.Witness),
        // Clients retry after Unavailable, so use other codes for this error, which a retry would only repeat.
        RaftKvError.AnswerTooLarge => error.Outcome switch
        {
            WriteOutcome.Applied => new Status(StatusCode.ResourceExhausted, WriteStatuses.ResponseNotKept),
            WriteOutcome.Unknown => new Status(StatusCode.Aborted, WriteStatuses.BranchUnknown),
            _ => new Status(StatusCode.InvalidArgument, WriteStatuses.ResponseTooLarge),
        },
        RaftKvError.MembershipRefused or RaftKvError.InvalidOptions => new Status(StatusCode.FailedPrecondition, $"etcdserver: {error.Message}"),
        RaftKvError.AccessDenied => EtcdStatus.PermissionDenied,
        _ => new Status(StatusCode.Unavailable, $"etcdserver: {error.Message}"),
    };
}
