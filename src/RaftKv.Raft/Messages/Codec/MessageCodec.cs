using System.Buffers;
using System.Diagnostics;

namespace RaftKv.Raft.Messages;

/// <summary>Encodes and decodes messages. A message fills its transport frame exactly, and the frame provides the length and the checksum.</summary>
/// <remarks>
/// All numbers are little endian. The header has 42 bytes: the version and the kind, then the group, sender, recipient, term and incarnation as
/// 64-bit numbers. The body has a fixed layout for each kind, with 32-bit counts and lengths. Decoding never throws, and copies each payload once
/// into memory that the message owns.
/// </remarks>
public static class MessageCodec
{
    /// <summary>The format version written; the only one that is read.</summary>
    public const byte Version = 1;

    private const int HeaderBytes = 2 + 5 * sizeof(long);

    /// <summary>The exact number of bytes that <see cref="Write"/> writes.</summary>
    /// <exception cref="InvalidOperationException">The message's Ready was already returned to the core.</exception>
    public static int Measure(Message message)
    {
        ArgumentNullException.ThrowIfNull(message);
        message.ThrowIfReturnedToPool();
        return checked(HeaderBytes + MessageBodyCodec.Measure(message));
    }

    /// <summary>Writes one message.</summary>
    /// <exception cref="InvalidOperationException">The message's Ready was already returned to the core. Nothing was written.</exception>
    public static void Write(Message message, IBufferWriter<byte> destination)
    {
        ArgumentNullException.ThrowIfNull(message);
        ArgumentNullException.ThrowIfNull(destination);
        int length = Measure(message);
        RaftWireWriter writer = new(destination.GetSpan(length));
        writer.WriteByte(Version);
        writer.WriteByte((byte)message.Kind);
        writer.WriteInt64(message.Group.Value);
        writer.WriteInt64(message.From.Value);
        writer.WriteInt64(message.To.Value);
        writer.WriteInt64(message.Term.Value);
        writer.WriteInt64(message.Incarnation);
        MessageBodyCodec.Write(message, ref writer);
        if (writer.BytesWritten != length)
            throw new UnreachableException("The encoded size of a message differs from its calculated size.");
        destination.Advance(length);
    }

    /// <summary>Reads one message that fills the bytes exactly.</summary>
    /// <param name="source">The bytes; they may be reused afterwards.</param>
    /// <param name="message">The message, or null.</param>
    /// <returns>
    /// <see cref="OperationStatus.Done"/>; <see cref="OperationStatus.NeedMoreData"/> when not even the header is there;
    /// <see cref="OperationStatus.InvalidData"/> for anything else that is not a well-formed message of this version.
    /// </returns>
    public static OperationStatus TryRead(ReadOnlySpan<byte> source, out Message? message)
    {
        message = null;
        if (source.Length > 0 && source[0] != Version)
            return OperationStatus.InvalidData;
        if (source.Length < HeaderBytes)
            return OperationStatus.NeedMoreData;
        RaftWireReader reader = new(source[1..]);
        MessageKind kind = (MessageKind)reader.ReadByte();
        MessageHeader header = new(
            new GroupId(reader.ReadInt64()),
            new NodeId(reader.ReadInt64()),
            new NodeId(reader.ReadInt64()),
            new Term(reader.ReadInt64()),
            reader.ReadInt64());
        Message? decodedMessage = MessageBodyCodec.Read(kind, header, ref reader);
        if (reader.HasFailed || decodedMessage is null || !reader.IsAtEnd || !MessageValidator.IsWellFormed(decodedMessage))
            return OperationStatus.InvalidData;
        message = decodedMessage;
        return OperationStatus.Done;
    }
}
