using System.Security.Authentication;
using Grpc.Core;
using RaftKv.Client.Connections;
using static RaftKv.RetryClassifier;

namespace RaftKv.Client.Calls;

/// <summary>Classifies failed calls. It relies mainly on etcd's error texts, because the status codes differ between versions.</summary>
internal static class RpcErrorClassifier
{
    private const string CompactedMessage = "etcdserver: mvcc: required revision has been compacted";
    private const string FutureRevisionMessage = "etcdserver: mvcc: required revision is a future revision";

    private static readonly Dictionary<string, RequestError> RequestErrorsByText = new()
    {
        ["etcdserver: key is not provided"] = RequestError.KeyEmpty,
        ["etcdserver: value is provided"] = RequestError.Contradiction,
        ["etcdserver: lease is provided"] = RequestError.Contradiction,
        ["etcdserver: too many operations in txn request"] = RequestError.TooManyOperations,
        ["etcdserver: duplicate key given in txn request"] = RequestError.DuplicateKey,
        ["etcdserver: request is too large"] = RequestError.RequestTooLarge,
        ["etcdserver: too large lease TTL"] = RequestError.TimeToLiveOutOfRange,
    };

    /// <summary>Whether the requested revision was compacted.</summary>
    public static bool IsCompacted(RpcException exception) => exception.Status.Detail == CompactedMessage;

    /// <summary>Whether the requested revision does not exist yet.</summary>
    public static bool IsFutureRevision(RpcException exception) => exception.Status.Detail == FutureRevisionMessage;

    /// <summary>Whether a token was rejected because users or roles have changed since it was issued.</summary>
    public static bool IsAuthRevisionOld(RpcException exception) => exception.Status.Detail == "etcdserver: revision of auth store is old";

    /// <summary>Returns an exception if the call failed because the request is invalid, otherwise null.</summary>
    public static InvalidRequestException? AsInvalidRequest(RpcException exception)
    {
        string statusDetail = exception.Status.Detail;
        if (RequestErrorsByText.TryGetValue(statusDetail, out RequestError error))
            return new InvalidRequestException(error, statusDetail);
        if (exception.StatusCode == StatusCode.ResourceExhausted
            && statusDetail.StartsWith(MessageSizeErrorRewriter.EtcdTooLargeText, StringComparison.Ordinal))
            return new InvalidRequestException(RequestError.RequestTooLarge, statusDetail);
        return exception.StatusCode == StatusCode.InvalidArgument && statusDetail.Contains("(KeyBytesMax)", StringComparison.Ordinal)
            ? new InvalidRequestException(RequestError.KeyTooLong, statusDetail)
            : null;
    }

    public static RetryDecision Classify(RpcException exception)
    {
        if (exception.Status.DebugException is { } cause)
            return ClassifyConnectionError(cause);
        if (FindDecision(exception.Status.Detail) is { } knownDecision)
            return knownDecision;
        return exception.StatusCode switch
        {
            StatusCode.Unavailable or StatusCode.DeadlineExceeded or StatusCode.Cancelled => NoResponse,
            StatusCode.ResourceExhausted when IsResponseTooLarge(exception.Status.Detail) =>
                new RetryDecision(RaftKvError.AnswerTooLarge, RetryMode.Never, WriteOutcome.Applied),
            // This status usually comes from a proxy's limit. The outcome is unknown, because the proxy may already have forwarded the request.
            StatusCode.ResourceExhausted => new RetryDecision(RaftKvError.Busy, RetryMode.Later, WriteOutcome.Unknown),
            StatusCode.InvalidArgument or StatusCode.NotFound or StatusCode.FailedPrecondition or StatusCode.OutOfRange =>
                NotApplied(RaftKvError.Unspecified),
            StatusCode.Unauthenticated when exception.Status.Detail.StartsWith("tls: ", StringComparison.Ordinal) =>
                NotApplied(RaftKvError.AccessDenied, RetryMode.OnAnotherMember),
            StatusCode.PermissionDenied or StatusCode.Unauthenticated => NotApplied(RaftKvError.AccessDenied),
            // The server is older, or does not serve this API.
            StatusCode.Unimplemented => NotApplied(RaftKvError.Unspecified, RetryMode.OnAnotherMember),
            _ => new RetryDecision(RaftKvError.Unspecified, RetryMode.Never, WriteOutcome.Unknown),
        };
    }

    // Whether the response exceeded the client's receive limit or the server's send limit.
    private static bool IsResponseTooLarge(string statusDetail) =>
        statusDetail is MessageSizeErrorRewriter.DotNetTooLargeText or "Sending message exceeds the maximum configured message size."
        || statusDetail.Contains("trying to send message larger than max", StringComparison.Ordinal);

    // If connecting failed, the request was never sent. The only timeout below gRPC is the connect timeout.
    private static RetryDecision ClassifyConnectionError(Exception cause) => cause switch
    {
        HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError, InnerException: AuthenticationException } =>
            NotApplied(RaftKvError.Timeout, RetryMode.OnAnotherMember),
        HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError } or
            OperationCanceledException { InnerException: TimeoutException } =>
            NotApplied(RaftKvError.Timeout, RetryMode.Later),
        _ => NoResponse,
    };
}
