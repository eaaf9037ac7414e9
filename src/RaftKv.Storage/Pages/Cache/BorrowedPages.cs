using System.Runtime.CompilerServices;

namespace RaftKv.Storage.Pages;

/// <summary>The pages that one access has read into reserved frames. They stay outside the page table, and are freed when that access ends.</summary>
/// <remarks>
/// A cached page's frame could be reused only after all waiting accesses had ended too. Each of those becomes the oldest in turn, so together they
/// would use up the reserve.
/// </remarks>
internal sealed unsafe class BorrowedPages(TreePageCache cache)
{
    private readonly Dictionary<uint, long> _frames = [];
    private byte[]? _keptPage;

    /// <summary>Returns a page's bytes, or null if the access has not borrowed a frame for it.</summary>
    public byte* Find(uint page) => (byte*)_frames.GetValueOrDefault(page);

    public void Add(uint page, byte* frame) => _frames.Add(page, (long)frame);

    /// <summary>Frees all frames. If the given page has one of them, returns a copy, because an idle cursor must not hold the reserve.</summary>
    public NodePage FreeAllButKeep(NodePage page)
    {
        if (_frames.ContainsValue((long)page.StartAddress))
        {
            _keptPage ??= GC.AllocateUninitializedArray<byte>(cache.PageSizeBytes, pinned: true);
            new ReadOnlySpan<byte>(page.StartAddress, _keptPage.Length).CopyTo(_keptPage);
            page = new NodePage((byte*)Unsafe.AsPointer(ref _keptPage[0]));
        }
        FreeAll();
        return page;
    }

    public void FreeAll()
    {
        foreach (long frame in _frames.Values)
            cache.FreeFrame((byte*)frame);
        _frames.Clear();
    }
}
