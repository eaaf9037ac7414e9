using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;

namespace RaftKv.Etcd.Listening;

/// <summary>Wraps a connection so that <see cref="AuthorityHeaderRewriter"/> is applied to its input.</summary>
internal sealed class AuthorityHeaderRewritingPipe(IDuplexPipe inner) : IDuplexPipe
{
    public PipeReader Input { get; } = new AuthorityHeaderRewritingReader(inner.Input);

    public PipeWriter Output => inner.Output;

    /// <summary>The connection middleware. Install it before Kestrel's HTTP handler.</summary>
    public static ConnectionDelegate CreateMiddleware(ConnectionDelegate next) => connection =>
    {
        connection.Transport = new AuthorityHeaderRewritingPipe(connection.Transport);
        return next(connection);
    };
}
