using System.Buffers.Binary;

namespace RaftKv.Node.Driver;

/// <summary>The message that members exchange while one of them shuts down.</summary>
/// <param name="Session">The sender's session.</param>
/// <param name="Phase">The sender's shutdown phase.</param>
/// <remarks>The encoding is in docs/internals/wire.md. Trailing bytes are ignored.</remarks>
internal readonly record struct ShutdownAnnouncement(long Session, ShutdownPhase Phase)
{
    private const byte Kind = 3;
    private const int EncodedBytes = 10;

    public byte[] Encode()
    {
        byte[] bytes = new byte[EncodedBytes];
        (bytes[0], bytes[1]) = (Kind, (byte)Phase);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(2), Session);
        return bytes;
    }

    /// <summary>Returns null if the bytes are not a notice.</summary>
    public static ShutdownAnnouncement? Decode(ReadOnlySpan<byte> bytes) => bytes is [Kind, <= (byte)ShutdownPhase.Finished, ..]
        && bytes.Length >= EncodedBytes
        ? new ShutdownAnnouncement(BinaryPrimitives.ReadInt64LittleEndian(bytes[2..]), (ShutdownPhase)bytes[1])
        : null;
}
