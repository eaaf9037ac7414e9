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
internal readonly ref struct RevisionEntry
{
    private const byte KindMask = 1;
    private const byte CarryingFlag = 2;
    private const byte MilestoneFlag = 4;

    /// <summary>The maximum size of the header before the key: the form byte and an inline key's length.</summary>
    public const int HeadBytesMax = 1 + 2;

    private readonly ReadOnlySpan<byte> _key;
    private readonly ReadOnlySpan<byte> _replaced;
    private readonly byte _form;
    private readonly bool _isRun;

    private RevisionEntry(ReadOnlySpan<byte> value, bool isRun)
    {
        _form = value[0];
        _isRun = isRun;
        _key = value[1..];
        if (!IsCarrying)
            return;
        int length = _key[0] & 0x7F;
        int at = 1;
        if (_key[0] > 0x7F)
            length |= _key[at++] << 7;
        _replaced = _key[(at + length)..];
        _key = _key.Slice(at, length);
    }

    public ChangeKind Kind => (ChangeKind)(_form & KindMask);

    /// <summary>Whether the entry has the carrying form. If not, any replaced version is in the history tree.</summary>
    public bool IsCarrying => (_form & CarryingFlag) != 0;

    /// <summary>Whether the history has a milestone for the change: see <see cref="VersionFinder"/>.</summary>
    public bool IsMilestone => (_form & MilestoneFlag) != 0;

    /// <summary>Whether the entry contains a replaced version.</summary>
    public bool HasReplaced => !_replaced.IsEmpty;

    /// <summary>The stored bytes of the replaced version.</summary>
    public ReadOnlySpan<byte> ReplacedBytes => _replaced;

    /// <summary>Whether the value of the replaced version is in an overflow run.</summary>
    public bool IsReplacedRun => IsCarrying && _isRun;

    public VersionRecord Replaced => VersionRecord.Parse(_replaced, _isRun);

    public static RevisionEntry Parse(ReadOnlySpan<byte> value, bool isRun) => new(value, isRun);

    /// <summary>Whether bytes from an untrusted source are long enough for <see cref="Parse"/>.</summary>
    public static bool IsWellFormed(ReadOnlySpan<byte> value) => value switch
    {
        [var form, ..] when (form & CarryingFlag) == 0 => true,
        [_, <= 0x7F and var length, .. var rest] => length <= rest.Length,
        [_, var low, var high, .. var rest] => ((low & 0x7F) | (high << 7)) <= rest.Length,
        _ => false,
    };

    public static RevisionEntry Of(TreeCursor revisions) => new(revisions.Value, revisions.IsRun);

    /// <summary>Copies the key into a buffer, which grows as needed. For the plain form, this may begin a new access of the reader.</summary>
    public ReadOnlySpan<byte> CopyKey(PageReader reader, TreeRoot[] trees, ref byte[] buffer)
    {
        bool isRun = _isRun && !IsCarrying;
        int length = TreeValue.Length(_key, isRun);
        TreeValue.Copy(reader, trees, _key, isRun, Scratch.Reserve(ref buffer, length));
        return buffer.AsSpan(0, length);
    }

    /// <summary>Whether a key and a replaced version of the given lengths fit in one entry.</summary>
    public static bool CanCarry(int pageSizeBytes, int keyLength, int replacedLength)
        => HeadBytesMax + keyLength + replacedLength <= TreeLimits.InlineValueBytesMax(pageSizeBytes, HistoryKey.SuffixBytes);

    /// <summary>Puts an entry of the plain form.</summary>
    public static void Put(TreeStore store, TreeTransaction transaction, ChangeKind kind, ReadOnlySpan<byte> key, long revision, int order)
    {
        bool isRun = 1 + key.Length > TreeLimits.InlineValueBytesMax(store.PageSizeBytes, HistoryKey.SuffixBytes);
        Span<byte> position = stackalloc byte[HistoryKey.SuffixBytes];
        HistoryKey.WriteSuffix(position, revision, order);
        Span<byte> entry = stackalloc byte[1 + (isRun ? RunReference.Bytes : key.Length)];
        entry[0] = (byte)kind;
        if (isRun)
            store.Writer.WriteValue(transaction, key).Write(entry[1..]);
        else
            key.CopyTo(entry[1..]);
        store.Writer.Put(transaction, MvccTree.Revisions, position, entry, isRun);
    }

    /// <summary>Puts an entry of the carrying form. <see cref="CanCarry"/> must be true for it.</summary>
    /// <param name="store">The store.</param>
    /// <param name="transaction">The transaction.</param>
    /// <param name="change">The change's kind, and whether the history tree has a milestone for it.</param>
    /// <param name="key">The key.</param>
    /// <param name="position">Revision, and order inside it.</param>
    /// <param name="replaced">The version replaced, as it is stored; empty for none.</param>
    /// <param name="isRun">Whether the replaced value is in an overflow run. The entry takes ownership of that run.</param>
    public static void PutCarrying(TreeStore store, TreeTransaction transaction, (ChangeKind Kind, bool IsMilestone) change, ReadOnlySpan<byte> key,
        (long Revision, int Order) position, ReadOnlySpan<byte> replaced, bool isRun)
    {
        Span<byte> changeKey = stackalloc byte[HistoryKey.SuffixBytes];
        HistoryKey.WriteSuffix(changeKey, position.Revision, position.Order);
        Span<byte> entry = stackalloc byte[HeadBytesMax + key.Length + replaced.Length];
        int length = WriteCarrying(entry, change, key, replaced);
        store.Writer.Put(transaction, MvccTree.Revisions, changeKey, entry[..length], isRun);
    }

    /// <summary>Writes the carrying form, and returns its length.</summary>
    public static int WriteCarrying(Span<byte> destination, (ChangeKind Kind, bool IsMilestone) change, ReadOnlySpan<byte> key,
        ReadOnlySpan<byte> replaced)
    {
        int length = WriteCarryingHead(destination, change, key.Length);
        key.CopyTo(destination[length..]);
        length += key.Length;
        replaced.CopyTo(destination[length..]);
        return length + replaced.Length;
    }

    /// <summary>Writes the carrying form's header, and returns its length. The key and the replaced version follow it.</summary>
    public static int WriteCarryingHead(Span<byte> destination, (ChangeKind Kind, bool IsMilestone) change, int keyLength)
    {
        destination[0] = (byte)((byte)change.Kind | CarryingFlag | (change.IsMilestone ? MilestoneFlag : 0));
        int length = 1;
        if (keyLength > 0x7F)
            destination[length++] = (byte)(keyLength | 0x80);
        destination[length++] = (byte)(keyLength > 0x7F ? keyLength >> 7 : keyLength);
        return length;
    }
}
