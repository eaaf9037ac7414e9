namespace RaftKv.Client.Connections;

/// <summary>
/// Sends a call's <see cref="MetadataName"/> as <c>grpc-timeout</c>. gRPC for .NET sends that header only for a deadline on the wall clock, which
/// would end calls when the clock is set forward.
/// </summary>
internal sealed class TimeoutHeaderRewriter(HttpMessageHandler inner) : DelegatingHandler(inner)
{
    public const string MetadataName = "raftkv-timeout";

    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        if (request.Headers.TryGetValues(MetadataName, out IEnumerable<string>? timeout))
        {
            request.Headers.TryAddWithoutValidation("grpc-timeout", timeout);
            request.Headers.Remove(MetadataName);
        }
        return base.SendAsync(request, cancellationToken);
    }
}
