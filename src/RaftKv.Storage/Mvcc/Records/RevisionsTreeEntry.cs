using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// An entry of the revisions tree: a change's kind, its key and, from format 3 on, the version that it replaced. It refers to the bytes that it was
/// parsed from.
/// </summary>
/// <remarks>
/// There are two forms. The plain form leaves the replaced version in the history tree, and stores a long key in an overflow run. The carrying form
/// has the key's length, the key, and then the replaced version if there is one.
/// </remarks>
internal readonly ref struct RevisionsTreeEntry
{
    private const byte KindMask = 1;
    private const byte EmbeddingFormatFlag = 2;
    private const byte ChainAnchorFlag = 4;

    /// <summary>The maximum size of the header before the key: the form byte and an inline key's length.</summary>
    public const int HeaderBytesMax = 1 + 2;

    private readonly ReadOnlySpan<byte> _key;
    private readonly ReadOnlySpan<byte> _previousVersion;
    private readonly byte _flags;
    private readonly bool _isOverflow;

    private RevisionsTreeEntry(ReadOnlySpan<byte> value, bool isOverflow)
    {
        _flags = value[0];
        _isOverflow = isOverflow;
        _key = value[1..];
        if (!UsesEmbeddingFormat)
            return;
        int length = _key[0] & 0x7F;
        int offset = 1;
        if (_key[0] > 0x7F)
            length |= _key[offset++] << 7;
        _previousVersion = _key[(offset + length)..];
        _key = _key.Slice(offset, length);
    }

    public ChangeKind Kind => (ChangeKind)(_flags & KindMask);

    /// <summary>Whether the entry has the carrying form. If not, any replaced version is in the history tree.</summary>
    public bool UsesEmbeddingFormat => (_flags & EmbeddingFormatFlag) != 0;

    /// <summary>Whether the history has a chain anchor for the change: see <see cref="PastVersionFinder"/>.</summary>
    public bool IsChainAnchor => (_flags & ChainAnchorFlag) != 0;

    /// <summary>Whether the entry contains a replaced version.</summary>
    public bool HasPreviousVersion => !_previousVersion.IsEmpty;

    /// <summary>The stored bytes of the replaced version.</summary>
    public ReadOnlySpan<byte> PreviousVersionBytes => _previousVersion;

    /// <summary>Whether the value of the replaced version is in an overflow run.</summary>
    public bool IsPreviousValueOverflow => UsesEmbeddingFormat && _isOverflow;

    public VersionRecord PreviousVersion => VersionRecord.Parse(_previousVersion, _isOverflow);

    public static RevisionsTreeEntry Parse(ReadOnlySpan<byte> value, bool isOverflow) => new(value, isOverflow);

    /// <summary>Whether bytes from an untrusted source are long enough for <see cref="Parse"/>.</summary>
    public static bool IsWellFormed(ReadOnlySpan<byte> value) => value switch
    {
        [var flags, ..] when (flags & EmbeddingFormatFlag) == 0 => true,
        [_, <= 0x7F and var length, .. var remainingBytes] => length <= remainingBytes.Length,
        [_, var lengthLowByte, var lengthHighByte, .. var remainingBytes] =>
            ((lengthLowByte & 0x7F) | (lengthHighByte << 7)) <= remainingBytes.Length,
        _ => false,
    };

    public static RevisionsTreeEntry FromCursor(TreeCursor revisionsCursor) => new(revisionsCursor.Value, revisionsCursor.IsValueOverflow);

    /// <summary>Copies the key into a buffer, which grows as needed. For the plain form, this may begin a new access of the reader.</summary>
    public ReadOnlySpan<byte> CopyKey(PageReader reader, TreeRoot[] trees, ref byte[] buffer)
    {
        bool isOverflow = _isOverflow && !UsesEmbeddingFormat;
        int length = TreeValueReader.UncompressedLength(_key, isOverflow);
        TreeValueReader.CopyCellValue(reader, trees, _key, isOverflow, ScratchBuffer.EnsureCapacity(ref buffer, length));
        return buffer.AsSpan(0, length);
    }

    /// <summary>Whether a key and a replaced version of the given lengths fit in one entry.</summary>
    public static bool CanEmbedPrevious(int pageSizeBytes, int keyLength, int previousVersionLength)
        => HeaderBytesMax + keyLength + previousVersionLength <= TreeLimits.InlineValueBytesMax(pageSizeBytes, HistoryKeyCodec.RevisionSuffixBytes);

    /// <summary>Puts an entry of the plain form.</summary>
    public static void PutWithoutPrevious(
        TreeStore store, TreeTransaction transaction, ChangeKind kind, ReadOnlySpan<byte> key, long revision, int subRevision)
    {
        bool isOverflow = 1 + key.Length > TreeLimits.InlineValueBytesMax(store.PageSizeBytes, HistoryKeyCodec.RevisionSuffixBytes);
        Span<byte> changeKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        HistoryKeyCodec.WriteRevisionSuffix(changeKey, revision, subRevision);
        Span<byte> entry = stackalloc byte[1 + (isOverflow ? OverflowReference.SizeBytes : key.Length)];
        entry[0] = (byte)kind;
        if (isOverflow)
            store.Writer.WriteOutOfCellValue(transaction, key).Write(entry[1..]);
        else
            key.CopyTo(entry[1..]);
        store.Writer.Put(transaction, MvccTreeId.Revisions, changeKey, entry, isOverflow);
    }

    /// <summary>Puts an entry of the carrying form. <see cref="CanEmbedPrevious"/> must be true for it.</summary>
    /// <param name="store">The store.</param>
    /// <param name="transaction">The transaction.</param>
    /// <param name="change">The change's kind, and whether the history tree has a chain anchor for it.</param>
    /// <param name="key">The key.</param>
    /// <param name="position">Revision, and order inside it.</param>
    /// <param name="previousVersion">The version replaced, as it is stored; empty for none.</param>
    /// <param name="isOverflow">Whether the replaced value is in an overflow run. The entry takes ownership of that run.</param>
    public static void PutWithPrevious(
        TreeStore store, TreeTransaction transaction, (ChangeKind Kind, bool IsChainAnchor) change, ReadOnlySpan<byte> key,
        (long Revision, int SubRevision) position, ReadOnlySpan<byte> previousVersion, bool isOverflow)
    {
        Span<byte> changeKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        HistoryKeyCodec.WriteRevisionSuffix(changeKey, position.Revision, position.SubRevision);
        Span<byte> entry = stackalloc byte[HeaderBytesMax + key.Length + previousVersion.Length];
        int length = WriteWithPrevious(entry, change, key, previousVersion);
        store.Writer.Put(transaction, MvccTreeId.Revisions, changeKey, entry[..length], isOverflow);
    }

    /// <summary>Writes the carrying form, and returns its length.</summary>
    public static int WriteWithPrevious(Span<byte> destination, (ChangeKind Kind, bool IsChainAnchor) change, ReadOnlySpan<byte> key,
        ReadOnlySpan<byte> previousVersion)
    {
        int length = WriteEmbeddingHeader(destination, change, key.Length);
        key.CopyTo(destination[length..]);
        length += key.Length;
        previousVersion.CopyTo(destination[length..]);
        return length + previousVersion.Length;
    }

    /// <summary>Writes the carrying form's header, and returns its length. The key and the replaced version follow it.</summary>
    public static int WriteEmbeddingHeader(Span<byte> destination, (ChangeKind Kind, bool IsChainAnchor) change, int keyLength)
    {
        destination[0] = (byte)((byte)change.Kind | EmbeddingFormatFlag | (change.IsChainAnchor ? ChainAnchorFlag : 0));
        int length = 1;
        if (keyLength > 0x7F)
            destination[length++] = (byte)(keyLength | 0x80);
        destination[length++] = (byte)(keyLength > 0x7F ? keyLength >> 7 : keyLength);
        return length;
    }
}
