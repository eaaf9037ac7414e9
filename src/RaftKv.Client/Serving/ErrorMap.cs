using Grpc.Core;
using RaftKv.Node;

namespace RaftKv.Etcd.Errors;

/// <summary>Says in etcd's words what the store says with exceptions.</summary>
internal static class ErrorMap
{
    /// <summary>The status for an exception; null for one that nobody expected.</summary>
    /// <param name="exception">What was thrown.</param>
    /// <param name="isRead">Whether the call only reads: etcd tells a read that found no leader apart from a write that did.</param>
    public static Status? Translate(Exception exception, bool isRead) => exception switch
    {
        RpcException known => known.Status,
        InvalidRequestException invalid => Translate(invalid),
        CompactedException => EtcdStatus.Compacted,
        FutureRevisionException => EtcdStatus.FutureRevision,
        RaftKvException failed => Translate(failed, isRead),
        ObjectDisposedException => EtcdStatus.Stopped,
        OperationCanceledException => EtcdStatus.Canceled,
        // The client's connection has broken off; what the store meets with its files comes as an exception of its own.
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

    private static Status Translate(RaftKvException failed, bool isRead) => WriteStatuses.ErrorToReport(failed) switch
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
        // Clients retry Unavailable, so a refusal that would be repeated needs another code.
        RaftKvError.AnswerTooLarge => failed.Outcome switch
        {
            WriteOutcome.Applied => new Status(StatusCode.ResourceExhausted, WriteStatuses.AnswerNotKept),
            WriteOutcome.Unknown => new Status(StatusCode.Aborted, WriteStatuses.BranchUnknown),
            _ => new Status(StatusCode.InvalidArgument, WriteStatuses.AnswerTooLarge),
        },
        RaftKvError.MembershipRefused or RaftKvError.InvalidOptions => new Status(StatusCode.FailedPrecondition, $"etcdserver: {failed.Message}"),
        RaftKvError.AccessDenied => EtcdStatus.PermissionDenied,
        _ => new Status(StatusCode.Unavailable, $"etcdserver: {failed.Message}"),
    };
}
