using System.Buffers.Binary;
using System.Buffers.Text;
using System.Security.Cryptography;

namespace RaftKv;

/// <summary>Converts between the positions and the cursors of one feed. docs/format.md has the layout.</summary>
/// <remarks>A cursor's tag covers its position and the feed's scope, so one comparison rejects both damaged and foreign cursors.</remarks>
internal sealed class FeedCursorCodec(HistoryId history, KeyPrefix prefix, KeyRange keys, bool changesOnly)
{
    private const int PositionBytes = 1 + (2 * sizeof(long));
    private const int TagBytes = 10;
    private const int CursorChars = (PositionBytes + TagBytes) / 3 * 4;

    private readonly byte[] _scope = HashScope(history, prefix, keys, changesOnly);

    public string Encode(FeedPosition position)
    {
        Span<byte> bytes = stackalloc byte[PositionBytes + SHA256.HashSizeInBytes];
        bytes[0] = position.IsInSnapshot ? (byte)1 : (byte)0;
        BinaryPrimitives.WriteInt64LittleEndian(bytes[1..], position.Revision);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[(1 + sizeof(long))..], position.Delivered);
        _scope.CopyTo(bytes[PositionBytes..]);
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(bytes, hash);
        hash.CopyTo(bytes[PositionBytes..]);
        return Base64Url.EncodeToString(bytes[..(PositionBytes + TagBytes)]);
    }

    /// <summary>Returns null for any text that is not a cursor of this feed.</summary>
    public FeedPosition? Decode(string? cursor)
    {
        if (cursor is not { Length: CursorChars } || !Base64Url.IsValid(cursor, out int length) || length != PositionBytes + TagBytes)
            return null;
        ReadOnlySpan<byte> bytes = Base64Url.DecodeFromChars(cursor);
        FeedPosition position = new(
            BinaryPrimitives.ReadInt64LittleEndian(bytes[1..]), BinaryPrimitives.ReadInt64LittleEndian(bytes[(1 + sizeof(long))..]), bytes[0] == 1);
        return position is { Revision: > 0 and < long.MaxValue, Delivered: >= 0 } && Encode(position) == cursor ? position : null;
    }

    private static byte[] HashScope(HistoryId history, KeyPrefix prefix, KeyRange keys, bool changesOnly) => SHA256.HashData(KeyRange.ToUtf8(
        FormattableString.Invariant($"{history.Cluster} {history.Restore.Revision} {(changesOnly ? 1 : 0)} ")
        + $"{Convert.ToHexString(keys.Start.Span)} {(keys.End is { } end ? Convert.ToHexString(end.Span) : "-")}"
        + (prefix.IsEmpty ? "" : $" {Convert.ToHexString(KeyRange.ToUtf8(prefix.Text))}")));
}
