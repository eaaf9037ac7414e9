using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Builds an empty fragment tree bottom-up, with the leaves that <see cref="ValueFragmentWriter"/> would make, and in constant memory.
/// </summary>
internal sealed class FragmentBulkLoader(PageManager pageManager, TreeTransaction transaction) : IDisposable
{
    private readonly TreeBulkLoader _loader = new(pageManager, transaction, MetaPage.FragmentTreeId);
    private long _nextPosition;
    private int _freeBytesInLeaf;

    /// <inheritdoc cref="ValueFragmentWriter.Append"/>
    public long Append(ReadOnlySpan<byte> bytes)
    {
        Span<byte> key = stackalloc byte[ValueFragmentTree.KeyBytes];
        long startPosition = _nextPosition;
        while (!bytes.IsEmpty)
        {
            bool beginsLeaf = !ValueFragmentWriter.HasRoom(_freeBytesInLeaf, bytes.Length);
            _freeBytesInLeaf =
                (beginsLeaf ? pageManager.PageSizeBytes - NodePage.HeaderBytes : _freeBytesInLeaf) - ValueFragmentWriter.EntryOverheadBytes;
            int length = Math.Min(bytes.Length, _freeBytesInLeaf);
            ValueFragmentTree.WriteKey(key, _nextPosition);
            _loader.Add(key, bytes[..length], isOverflow: false, beginsLeaf);
            bytes = bytes[length..];
            (_nextPosition, _freeBytesInLeaf) = (_nextPosition + length, _freeBytesInLeaf - length);
        }
        _nextPosition += ValueFragmentTree.UnusedPositionsBetweenValues;
        return startPosition;
    }

    /// <inheritdoc cref="TreeBulkLoader.Complete"/>
    public void Complete() => _loader.Complete();

    public void Dispose() => _loader.Dispose();
}
