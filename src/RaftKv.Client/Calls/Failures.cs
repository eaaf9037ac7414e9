using System.Security.Authentication;
using Grpc.Core;
using RaftKv.Client.Connections;
using static RaftKv.Verdicts;

namespace RaftKv.Client.Calls;

/// <summary>Classifies failed calls. It relies mainly on etcd's error texts, because the status codes differ between versions.</summary>
internal static class Failures
{
    private const string Compacted = "etcdserver: mvcc: required revision has been compacted";
    private const string Future = "etcdserver: mvcc: required revision is a future revision";

    private static readonly Dictionary<string, RequestError> Requests = new()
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
    public static bool IsCompacted(RpcException failed) => failed.Status.Detail == Compacted;

    /// <summary>Whether the requested revision does not exist yet.</summary>
    public static bool IsFuture(RpcException failed) => failed.Status.Detail == Future;

    /// <summary>Returns an exception if the call failed because the request is invalid, otherwise null.</summary>
    public static InvalidRequestException? InvalidRequest(RpcException failed)
    {
        string text = failed.Status.Detail;
        if (Requests.TryGetValue(text, out RequestError error))
            return new InvalidRequestException(error, text);
        if (failed.StatusCode == StatusCode.ResourceExhausted && text.StartsWith(SizeErrorHandler.OfEtcd, StringComparison.Ordinal))
            return new InvalidRequestException(RequestError.RequestTooLarge, text);
        return failed.StatusCode == StatusCode.InvalidArgument && text.Contains("(KeyBytesMax)", StringComparison.Ordinal)
            ? new InvalidRequestException(RequestError.KeyTooLong, text)
            : null;
    }

    public static Verdict Judge(RpcException failed)
    {
        if (failed.Status.DebugException is { } cause)
            return JudgeConnection(cause);
        if (Find(failed.Status.Detail) is { } known)
            return known;
        return failed.StatusCode switch
        {
            StatusCode.Unavailable or StatusCode.DeadlineExceeded or StatusCode.Cancelled => NoResponse,
            StatusCode.ResourceExhausted when IsAboutAnswer(failed.Status.Detail) =>
                new Verdict(RaftKvError.AnswerTooLarge, Retry.Never, WriteOutcome.Applied),
            // This status usually comes from a proxy's limit. The outcome is unknown, because the proxy may already have forwarded the request.
            StatusCode.ResourceExhausted => new Verdict(RaftKvError.Busy, Retry.Later, WriteOutcome.Unknown),
            StatusCode.InvalidArgument or StatusCode.NotFound or StatusCode.FailedPrecondition or StatusCode.OutOfRange =>
                Refusal(RaftKvError.Unspecified),
            StatusCode.Unauthenticated when failed.Status.Detail.StartsWith("tls: ", StringComparison.Ordinal) =>
                Refusal(RaftKvError.AccessDenied, Retry.Elsewhere),
            StatusCode.PermissionDenied or StatusCode.Unauthenticated => Refusal(RaftKvError.AccessDenied),
            // The server is older, or does not serve this API.
            StatusCode.Unimplemented => Refusal(RaftKvError.Unspecified, Retry.Elsewhere),
            _ => new Verdict(RaftKvError.Unspecified, Retry.Never, WriteOutcome.Unknown),
        };
    }

    // Whether the response exceeded the client's receive limit or the server's send limit.
    private static bool IsAboutAnswer(string text) =>
        text is SizeErrorHandler.OfDotNet or "Sending message exceeds the maximum configured message size."
        || text.Contains("trying to send message larger than max", StringComparison.Ordinal);

    // If connecting failed, the request was never sent. The only timeout below gRPC is the connect timeout.
    private static Verdict JudgeConnection(Exception cause) => cause switch
    {
        HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError, InnerException: AuthenticationException } =>
            Refusal(RaftKvError.Timeout, Retry.Elsewhere),
        HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError } or
            OperationCanceledException { InnerException: TimeoutException } =>
            Refusal(RaftKvError.Timeout, Retry.Later),
        _ => NoResponse,
    };
}
