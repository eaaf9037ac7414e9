using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace RaftKv.Etcd.Gateway;

/// <summary>Writes each message of a stream as one line, and sends it immediately.</summary>
internal sealed class JsonResponseWriter<T>(HttpResponse response) : IServerStreamWriter<T>
    where T : IMessage<T>
{
    public WriteOptions? WriteOptions { get; set; }

    public Task WriteAsync(T message) => WriteAsync(message, default);

    // Use a single write. Each write becomes an HTTP chunk, and clients such as etcd3gw treat each chunk as a message.
    public async Task WriteAsync(T message, CancellationToken cancellationToken) =>
        await response.Body.WriteAsync(GatewayJsonFormatter.Format(message, "{\"result\":"u8, "}\n"u8), cancellationToken).ConfigureAwait(false);
}
