using System.Runtime.CompilerServices;

namespace RaftKv.Storage;

/// <summary>Encodes unsigned numbers as protobuf does: seven bits per byte, low bits first, with the top bit set in all bytes but the last.</summary>
/// <remarks>Each format has its own decoder, because the formats differ in which encodings they reject and in how they report them.</remarks>
internal static class Varints
{
    public const int BytesMax = 10;

    /// <summary>Writes a number and returns its length in bytes.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int Write(Span<byte> destination, ulong number)
    {
        int length = 0;
        for (; number >= 0x80; number >>= 7)
            destination[length++] = (byte)(number | 0x80);
        destination[length++] = (byte)number;
        return length;
    }

    /// <summary>Returns the number of bytes that <see cref="Write"/> needs.</summary>
    public static int EncodedLength(ulong number) => ((int)ulong.Log2(number) / 7) + 1;
}
