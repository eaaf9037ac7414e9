using System.Buffers.Binary;

namespace RaftKv.Node.Driver;

/// <summary>What members tell each other while one of them shuts down.</summary>
/// <param name="Session">The run of the sender.</param>
/// <param name="Phase">How far the sender's shutdown is.</param>
/// <remarks>The bytes are in docs/internals/wire.md. What follows them is ignored.</remarks>
internal readonly record struct ShutdownNotice(long Session, ShutdownPhase Phase)
{
    private const byte Kind = 3;
    private const int Bytes = 10;

    public byte[] Encode()
    {
        byte[] bytes = new byte[Bytes];
        (bytes[0], bytes[1]) = (Kind, (byte)Phase);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(2), Session);
        return bytes;
    }

    /// <summary>Returns null if the bytes are not a notice.</summary>
    public static ShutdownNotice? Decode(ReadOnlySpan<byte> bytes) => bytes is [Kind, <= (byte)ShutdownPhase.Finished, ..] && bytes.Length >= Bytes
        ? new ShutdownNotice(BinaryPrimitives.ReadInt64LittleEndian(bytes[2..]), (ShutdownPhase)bytes[1])
        : null;
}
