namespace RaftKv.Node.Transport;

/// <summary>Carries messages between an operator and a member, in order. Calls block, and only one thread at a time may make them.</summary>
/// <remarks>A network or peer failure throws <see cref="IOException"/>.</remarks>
internal interface IOperatorConnection : IDisposable
{
    /// <summary>The peer's address, for the log.</summary>
    string Remote { get; }

    /// <summary>Sends a message.</summary>
    void Send(ReadOnlySpan<byte> message);

    /// <summary>Waits for the next message.</summary>
    byte[] Receive();
}
