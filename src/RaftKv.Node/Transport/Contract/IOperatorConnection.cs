using System.ComponentModel;

namespace RaftKv.Node.Transport;

/// <summary>Carries messages between an operator and a member, in order. For one thread at a time, which waits in the calls.</summary>
/// <remarks>What the network or the other side does ends a call with an <see cref="IOException"/>.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IOperatorConnection : IDisposable
{
    /// <summary>Where the other side is, in words.</summary>
    string Remote { get; }

    /// <summary>Sends a message.</summary>
    void Send(ReadOnlySpan<byte> message);

    /// <summary>Waits for the next message.</summary>
    byte[] Receive();
}
