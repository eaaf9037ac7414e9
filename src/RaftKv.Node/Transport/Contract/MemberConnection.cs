using System.Net;

namespace RaftKv.Node.Transport;

/// <summary>One end of a connection between two members, from an <see cref="IConnectionProvider"/>.</summary>
/// <param name="stream">The duplex stream.</param>
public sealed class MemberConnection(Stream stream)
{
    /// <summary>The ordered, full-duplex stream. The member reads, writes and flushes it asynchronously, and disposes of it.</summary>
    public Stream Stream { get; } = stream ?? throw new ArgumentNullException(nameof(stream));

    /// <summary>The address of the other side, for the log.</summary>
    /// <value>Default null: unknown, or the address that was dialed.</value>
    public EndPoint? RemoteAddress { get; init; }

    /// <summary>The address at which the other side can dial this member.</summary>
    /// <value>Default null. Needed with <see cref="MemberOptionsBase.Peers"/> unless <see cref="RaftNodeOptions.Address"/> is set.</value>
    public EndPoint? OwnAddress { get; init; }
}
