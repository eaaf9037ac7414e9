using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;

namespace RaftKv.Etcd.Listening;

/// <summary>Wraps a connection so that <see cref="AuthorityRepair"/> is applied to its input.</summary>
internal sealed class AuthorityRepairPipe(IDuplexPipe inner) : IDuplexPipe
{
    public PipeReader Input { get; } = new AuthorityRepairReader(inner.Input);

    public PipeWriter Output => inner.Output;

    /// <summary>The connection middleware. Install it before Kestrel's HTTP handler.</summary>
    public static ConnectionDelegate Use(ConnectionDelegate next) => connection =>
    {
        connection.Transport = new AuthorityRepairPipe(connection.Transport);
        return next(connection);
    };
}
