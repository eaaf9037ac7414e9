using System.Net.Http.Headers;

namespace RaftKv.Client.Connections;

/// <summary>
/// Rewrites the server's "request too large" error to etcd's text. gRPC for .NET uses the same text when the client rejects a response as too large.
/// The two must differ, because the write was applied only in the second case.
/// </summary>
internal sealed class MessageSizeErrorRewriter(HttpMessageHandler inner) : DelegatingHandler(inner)
{
    public const string DotNetTooLargeText = "Received message exceeds the maximum configured message size.";
    public const string EtcdTooLargeText = "grpc: received message larger than max";

    private const string MessageHeaderName = "grpc-message";

    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        HttpResponseMessage response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
        // An error that precedes any response has its status in the headers instead of the trailers.
        if (response.Headers.NonValidated.TryGetValues(MessageHeaderName, out HeaderStringValues text)
            && Uri.UnescapeDataString(text.ToString()) == DotNetTooLargeText)
        {
            response.Headers.Remove(MessageHeaderName);
            response.Headers.TryAddWithoutValidation(MessageHeaderName, EtcdTooLargeText);
        }
        return response;
    }
}
