using System.Net;

namespace RaftKv.Node.Transport;

/// <summary>One end of a connection between two members, as an <see cref="IConnectionProvider"/> gives it.</summary>
/// <param name="stream">The bytes.</param>
public sealed class MemberConnection(Stream stream)
{
    /// <summary>Carries bytes in order, both ways at once. The member reads, writes and flushes asynchronously, and disposes of it.</summary>
    public Stream Stream { get; } = stream ?? throw new ArgumentNullException(nameof(stream));

    /// <summary>Where the other side is, for the log.</summary>
    /// <value>Default null: unknown, or the address that was dialed.</value>
    public EndPoint? RemoteAddress { get; init; }

    /// <summary>At which address the other side can dial this member.</summary>
    /// <value>Default null. Needed with <see cref="RaftNodeOptions.Peers"/> unless <see cref="RaftNodeOptions.Address"/> is set.</value>
    public EndPoint? OwnAddress { get; init; }
}
