using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>Builds an empty fragment tree bottom-up, with the leaves that <see cref="FragmentWriter"/> would make, and in constant memory.</summary>
internal sealed class FragmentBulkLoader(PageManager pageManager, TreeTransaction transaction) : IDisposable
{
    private readonly TreeBulkLoader _loader = new(pageManager, transaction, MetaPage.FragmentTreeId);
    private long _nextPosition;
    private int _freeBytes;

    /// <inheritdoc cref="FragmentWriter.Append"/>
    public long Append(ReadOnlySpan<byte> bytes)
    {
        Span<byte> key = stackalloc byte[ValueFragmentTree.KeyBytes];
        long startPosition = _nextPosition;
        while (!bytes.IsEmpty)
        {
            bool beginsLeaf = !FragmentWriter.HasRoom(_freeBytes, bytes.Length);
            _freeBytes = (beginsLeaf ? pageManager.PageSizeBytes - NodePage.HeaderBytes : _freeBytes) - FragmentWriter.EntryOverheadBytes;
            int length = Math.Min(bytes.Length, _freeBytes);
            ValueFragmentTree.WriteKey(key, _nextPosition);
            _loader.Add(key, bytes[..length], isOverflow: false, beginsLeaf);
            bytes = bytes[length..];
            (_nextPosition, _freeBytes) = (_nextPosition + length, _freeBytes - length);
        }
        _nextPosition += ValueFragmentTree.GapBetweenValues;
        return startPosition;
    }

    /// <inheritdoc cref="TreeBulkLoader.Complete"/>
    public void Complete() => _loader.Complete();

    public void Dispose() => _loader.Dispose();
}
