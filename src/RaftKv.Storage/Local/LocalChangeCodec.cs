using System.Buffers;
using System.Buffers.Binary;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Storage.Local;

/// <summary>Encodes the changes of a commit as a log entry (docs/format.md), and applies them. A commit and its replay use the same bytes.</summary>
internal static class LocalChangeCodec
{
    public const byte Put = 1;
    public const byte Delete = 2;
    public const byte DeletePrefix = 3;

    /// <summary>The kind (1), the key's length (2) and the value's length (4).</summary>
    public const int HeaderBytes = 7;

    public static void Write(ArrayBufferWriter<byte> destination, byte kind, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        int length = HeaderBytes + key.Length + value.Length;
        Span<byte> change = destination.GetSpan(length);
        change[0] = kind;
        BinaryPrimitives.WriteUInt16LittleEndian(change[1..], (ushort)key.Length);
        BinaryPrimitives.WriteInt32LittleEndian(change[3..], value.Length);
        key.CopyTo(change[HeaderBytes..]);
        value.CopyTo(change[(HeaderBytes + key.Length)..]);
        destination.Advance(length);
    }

    /// <summary>Applies changes as one command.</summary>
    /// <returns>False if the bytes are malformed. The transaction must then be rolled back.</returns>
    public static bool TryApply(ReadOnlyMemory<byte> changes, MvccWriteTransaction transaction)
    {
        transaction.BeginCommand();
        while (changes.Length >= HeaderBytes)
        {
            ReadOnlySpan<byte> change = changes.Span;
            int keyLength = BinaryPrimitives.ReadUInt16LittleEndian(change[1..]);
            int valueLength = BinaryPrimitives.ReadInt32LittleEndian(change[3..]);
            if (keyLength is 0 or > MvccStore.KeyBytesMax || valueLength < 0 || valueLength > change.Length - HeaderBytes - keyLength)
                return false;
            ReadOnlyMemory<byte> key = changes.Slice(HeaderBytes, keyLength);
            if (change[0] == Put)
                transaction.Put(key.Span, change.Slice(HeaderBytes + keyLength, valueLength));
            else if (change[0] is Delete or DeletePrefix)
                transaction.DeleteRange(key, change[0] == Delete ? null : LocalKeys.EndOfPrefix(key.Span));
            else
                return false;
            changes = changes[(HeaderBytes + keyLength + valueLength)..];
        }
        return changes.IsEmpty;
    }
}
