using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>Builds an empty fragment tree bottom-up, with the leaves that <see cref="FragmentWriter"/> would make, and in constant memory.</summary>
internal sealed class FragmentLoader(StorePages store, TreeTransaction transaction) : IDisposable
{
    private readonly TreeBulkLoader _loader = new(store, transaction, MetaPage.FragmentTree);
    private long _next;
    private int _freeBytes;

    /// <inheritdoc cref="FragmentWriter.Append"/>
    public long Append(ReadOnlySpan<byte> bytes)
    {
        Span<byte> key = stackalloc byte[Fragments.KeyBytes];
        long start = _next;
        while (!bytes.IsEmpty)
        {
            bool beginsLeaf = !FragmentWriter.HasRoom(_freeBytes, bytes.Length);
            _freeBytes = (beginsLeaf ? store.PageSizeBytes - NodePage.HeaderBytes : _freeBytes) - FragmentWriter.EntryBytes;
            int length = Math.Min(bytes.Length, _freeBytes);
            Fragments.WriteKey(key, _next);
            _loader.Add(key, bytes[..length], isRun: false, beginsLeaf);
            bytes = bytes[length..];
            (_next, _freeBytes) = (_next + length, _freeBytes - length);
        }
        _next += Fragments.Gap;
        return start;
    }

    /// <inheritdoc cref="TreeBulkLoader.Complete"/>
    public void Complete() => _loader.Complete();

    public void Dispose() => _loader.Dispose();
}
