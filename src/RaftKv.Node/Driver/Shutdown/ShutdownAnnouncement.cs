using System.Buffers.Binary;
using RaftKv.Raft;

namespace RaftKv.Node.Driver.Shutdown;

/// <summary>The message that members exchange while one of them shuts down.</summary>
/// <remarks>The encoding is in docs/internals/wire.md. Trailing bytes are ignored.</remarks>
internal readonly struct ShutdownAnnouncement(long session, ShutdownPhase phase, ReadOnlyMemory<NodeId> stoppingPeers = default)
{
    private const byte KindByte = 3;
    private const int HeaderBytes = 10;
    private const int PeersOffset = HeaderBytes + sizeof(ushort);

    // Keeps the message well within the size of a datagram.
    private const int PeersMax = 1024;

    /// <summary>The sender's session.</summary>
    public long SessionId => session;

    /// <summary>The sender's shutdown phase.</summary>
    public ShutdownPhase Phase => phase;

    /// <summary>The members that have announced their own shutdown to the sender.</summary>
    public ReadOnlySpan<NodeId> StoppingPeers => stoppingPeers.Span;

    public byte[] Encode()
    {
        int peerCount = Math.Min(StoppingPeers.Length, PeersMax);
        byte[] bytes = new byte[peerCount == 0 ? HeaderBytes : OffsetOfPeer(peerCount)];
        (bytes[0], bytes[1]) = (KindByte, (byte)Phase);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(2), SessionId);
        if (peerCount > 0)
            BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(HeaderBytes), (ushort)peerCount);
        for (int i = 0; i < peerCount; i++)
            BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(OffsetOfPeer(i)), StoppingPeers[i].Value);
        return bytes;
    }

    /// <summary>Returns null if the bytes are not a notice.</summary>
    public static ShutdownAnnouncement? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes is not [KindByte, <= (byte)ShutdownPhase.Finished, ..] || bytes.Length < HeaderBytes)
            return null;
        int peerCount = bytes.Length < PeersOffset ? 0 : BinaryPrimitives.ReadUInt16LittleEndian(bytes[HeaderBytes..]);
        if (peerCount > 0 && bytes.Length < OffsetOfPeer(peerCount))
            return null;
        NodeId[] peers = new NodeId[peerCount];
        for (int i = 0; i < peerCount; i++)
            peers[i] = new NodeId(BinaryPrimitives.ReadInt64LittleEndian(bytes[OffsetOfPeer(i)..]));
        return new ShutdownAnnouncement(BinaryPrimitives.ReadInt64LittleEndian(bytes[2..]), (ShutdownPhase)bytes[1], peers);
    }

    private static int OffsetOfPeer(int index) => PeersOffset + (index * sizeof(long));
}
