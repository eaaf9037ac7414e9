using Grpc.Core;

namespace RaftKv.Etcd.Calls;

/// <summary>Shows a write in a session as the call of etcd's API that it stands for, so that it is judged, counted and refused as that is.</summary>
/// <param name="carrier">The call that brought it.</param>
/// <param name="method">The path of the call that it stands for.</param>
/// <param name="id">Its place in its session.</param>
/// <param name="deadline">Until when the client waits.</param>
/// <param name="cancellationToken">Cancelled then, or when the client has gone.</param>
internal sealed class WriteContext(ServerCallContext carrier, string method, WriteId id, DateTime deadline, CancellationToken cancellationToken)
    : ServerCallContext
{
    public WriteId Id => id;

    protected override string MethodCore => method;

    protected override string HostCore => carrier.Host;

    protected override string PeerCore => carrier.Peer;

    protected override DateTime DeadlineCore => deadline;

    protected override Metadata RequestHeadersCore => carrier.RequestHeaders;

    protected override CancellationToken CancellationTokenCore => cancellationToken;

    protected override Metadata ResponseTrailersCore => carrier.ResponseTrailers;

    protected override Status StatusCore { get; set; }

    protected override WriteOptions? WriteOptionsCore { get; set; }

    protected override AuthContext AuthContextCore => carrier.AuthContext;

    // That is where gRPC looks for the HTTP request of a context that is not its own.
    protected override IDictionary<object, object> UserStateCore { get; } =
        new Dictionary<object, object> { ["__HttpContext"] = carrier.GetHttpContext() };

    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) => Task.CompletedTask;

    protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
        carrier.CreatePropagationToken(options);
}
