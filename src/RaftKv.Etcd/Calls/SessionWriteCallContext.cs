using Grpc.Core;

namespace RaftKv.Etcd.Calls;

/// <summary>Presents a session write as the equivalent etcd call, so that it gets the same permission checks, metrics and errors.</summary>
/// <param name="outerCall">The call that carried the write.</param>
/// <param name="method">The path of the equivalent etcd method.</param>
/// <param name="writeId">The write's session, slot and sequence number.</param>
/// <param name="deadline">The client's deadline.</param>
/// <param name="cancellationToken">Canceled at the deadline, or when the client disconnects.</param>
internal sealed class SessionWriteCallContext(
    ServerCallContext outerCall, string method, WriteId writeId, DateTime deadline, CancellationToken cancellationToken)
    : ServerCallContext
{
    public WriteId Id => writeId;

    /// <inheritdoc cref="Wire.SessionWrite.UsesReserve"/>
    public bool UsesSpaceReserve { get; init; }

    protected override string MethodCore => method;

    protected override string HostCore => outerCall.Host;

    protected override string PeerCore => outerCall.Peer;

    protected override DateTime DeadlineCore => deadline;

    protected override Metadata RequestHeadersCore => outerCall.RequestHeaders;

    protected override CancellationToken CancellationTokenCore => cancellationToken;

    protected override Metadata ResponseTrailersCore => outerCall.ResponseTrailers;

    protected override Status StatusCore { get; set; }

    protected override WriteOptions? WriteOptionsCore { get; set; }

    protected override AuthContext AuthContextCore => outerCall.AuthContext;

    // gRPC's GetHttpContext looks under this key for a context that gRPC did not create.
    protected override IDictionary<object, object> UserStateCore { get; } =
        new Dictionary<object, object> { ["__HttpContext"] = outerCall.GetHttpContext() };

    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) => Task.CompletedTask;

    protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
        outerCall.CreatePropagationToken(options);
}
