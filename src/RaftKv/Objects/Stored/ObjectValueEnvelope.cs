using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Text;
using RaftKv.Commands;

namespace RaftKv.Objects;

/// <summary>
/// The header of every value that an object stores: the format, a flag for transient values, and a checksum that also covers the key.
/// </summary>
internal static class ObjectValueEnvelope
{
    /// <summary>The format of migrations, and of snapshots that are migrated or compressed.</summary>
    public const byte SecondFormat = 2;

    private const byte FirstFormat = 1;
    private const int HeaderBytes = 6;

    /// <summary>The prefix of transient values, which are dropped from the history once they are replaced or deleted.</summary>
    public static ReadOnlyMemory<byte> TransientPrefix { get; } = new byte[] { FirstFormat, 1 };

    public static ReadOnlyMemory<byte> Encode(ReadOnlySpan<byte> key, bool isTransient, Action<FieldWriter> writeBody, bool isSecondFormat = false)
    {
        ReadOnlyMemory<byte> value = FieldWriter.MeasureAndWrite(writer =>
        {
            writer.WriteByte(isSecondFormat ? SecondFormat : FirstFormat);
            writer.WriteFlag(isTransient);
            for (int i = 0; i < sizeof(uint); i++)
                writer.WriteByte(0);
            writeBody(writer);
        });
        BinaryPrimitives.WriteUInt32LittleEndian(MemoryMarshal.AsMemory(value).Span[2..], Checksum(key, value.Span));
        return value;
    }

    /// <summary>Verifies the header, and returns a reader for the body.</summary>
    /// <exception cref="InvalidDataException">The format is unknown, or the checksum does not match.</exception>
    public static FieldReader OpenBodyReader(KeyValue pair)
    {
        ReadOnlySpan<byte> value = pair.Value.Span;
        return value is [FirstFormat or SecondFormat, _, _, _, _, _, ..]
            && BinaryPrimitives.ReadUInt32LittleEndian(value[2..]) == Checksum(pair.Key.Span, value)
            ? new FieldReader(pair.Value[HeaderBytes..]) { FormatVersion = value[0] }
            : throw UnknownFormatError(pair.Key);
    }

    public static InvalidDataException UnknownFormatError(ReadOnlyMemory<byte> key) =>
        new($"The key '{Encoding.UTF8.GetString(key.Span)}' was written by a newer RaftKv, or is not part of a replicated object. In the first case, "
            + "upgrade RaftKv. In the second, delete that key.");

    private static uint Checksum(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => Crc32C.Compute(Crc32C.Compute(key), value[HeaderBytes..]);
}
