using Grpc.Core;
using RaftKv.Etcd.Users;

namespace RaftKv.Etcd.Calls;

/// <summary>Checks a request's permissions again before each response, so that a stream ends when they are withdrawn.</summary>
internal sealed class AuthorizingStreamWriter<T>(
    IServerStreamWriter<T> stream, RequestAuthorizer authorizer, ServerCallContext context, object request)
    : IServerStreamWriter<T>
{
    private readonly RequestAuthorizer _authorizer = authorizer.BindToStreamUser(context);

    public WriteOptions? WriteOptions
    {
        get => stream.WriteOptions;
        set => stream.WriteOptions = value;
    }

    public Task WriteAsync(T message) => WriteAsync(message, default);

    public async Task WriteAsync(T message, CancellationToken cancellationToken)
    {
        await _authorizer.AuthorizeAsync(context, request).ConfigureAwait(false);
        await stream.WriteAsync(message, cancellationToken).ConfigureAwait(false);
    }
}
