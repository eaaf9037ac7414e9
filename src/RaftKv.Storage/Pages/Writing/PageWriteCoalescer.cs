using System.Runtime.InteropServices;

namespace RaftKv.Storage.Pages;

/// <summary>Combines consecutive pages into one write.</summary>
internal sealed unsafe class PageWriteCoalescer(PageFile file, Action<uint, uint>? onWritten = null) : IDisposable
{
    private const int StagingBytes = 1 << 20;

    private readonly byte* _stagingBuffer = (byte*)NativeMemory.AlignedAlloc(StagingBytes, 4096);
    private uint _firstStagedPage;
    private int _stagedPageCount;

    /// <summary>
    /// Returns the buffer for a page, which must be filled before the next call. If the page is not adjacent to the staged pages, those are written
    /// first.
    /// </summary>
    public NodePage Stage(uint page)
    {
        if (_stagedPageCount > 0 && (page != _firstStagedPage + _stagedPageCount || (_stagedPageCount + 1) * file.PageSizeBytes > StagingBytes))
            WriteStagedPages();
        if (_stagedPageCount == 0)
            _firstStagedPage = page;
        return new NodePage(_stagingBuffer + (long)_stagedPageCount++ * file.PageSizeBytes);
    }

    /// <summary>Writes the staged pages, and reports each page and its checksum to the callback.</summary>
    public void WriteStagedPages()
    {
        int count = _stagedPageCount;
        _stagedPageCount = 0;
        if (count == 0)
            return;
        var bytes = new ReadOnlySpan<byte>(_stagingBuffer, count * file.PageSizeBytes);
        file.Write(_firstStagedPage, bytes);
        for (int i = 0; i < count; i++)
            onWritten?.Invoke(_firstStagedPage + (uint)i, PageChecksum.Compute(bytes.Slice(i * file.PageSizeBytes, file.PageSizeBytes)));
    }

    /// <summary>Discards the staged pages, of which the last may be incomplete.</summary>
    public void DiscardStagedPages() => _stagedPageCount = 0;

    public void Dispose() => NativeMemory.AlignedFree(_stagingBuffer);
}
