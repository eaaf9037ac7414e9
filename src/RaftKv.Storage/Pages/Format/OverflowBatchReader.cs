using System.Buffers;

namespace RaftKv.Storage.Pages;

/// <summary>
/// Reads adjacent short overflow runs with one system call, because a call costs several times as much as copying a run. Values that were put in key
/// order are adjacent.
/// </summary>
internal sealed class OverflowBatchReader(PageFile file)
{
    private const int BatchedValueBytesMax = 16 << 10;
    private const int ReadBytesMax = 64 << 10;

    private readonly List<(OverflowReference Run, Memory<byte> Destination)> _queued = [];

    /// <summary>Queues a run. It is read and verified no later than <see cref="Finish"/>.</summary>
    public void Add(OverflowReference overflow, Memory<byte> destination)
    {
        if (_queued is [.., var (last, _)]
            && (overflow.Page != last.Page + last.PageCount(file.PageSizeBytes) || Math.Max(overflow.Length, last.Length) > BatchedValueBytesMax
                || BufferOffsetOf(overflow) + overflow.Length > ReadBytesMax))
        {
            Finish();
        }
        _queued.Add((overflow, destination));
    }

    /// <summary>Reads the queued runs.</summary>
    /// <exception cref="StorageCorruptException">As with <see cref="PageFile.Read"/>.</exception>
    public void Finish()
    {
        if (_queued is [var (overflow, destination)])
            file.ReadOverflow(overflow, destination.Span);
        else if (_queued.Count > 0)
            ReadCombined();
        _queued.Clear();
    }

    private void ReadCombined()
    {
        OverflowReference last = _queued[^1].Run;
        byte[] bytes = ArrayPool<byte>.Shared.Rent(ReadBytesMax);
        try
        {
            file.ReadUnchecked(file.OffsetOf(_queued[0].Run.Page), bytes.AsSpan(0, BufferOffsetOf(last) + (int)last.Length));
            foreach ((OverflowReference overflow, Memory<byte> destination) in _queued)
            {
                ReadOnlySpan<byte> value = bytes.AsSpan(BufferOffsetOf(overflow), (int)overflow.Length);
                file.VerifyChecksum(overflow.Page, overflow.Checksum, value);
                value.CopyTo(destination.Span);
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(bytes);
        }
    }

    private int BufferOffsetOf(OverflowReference overflow) => (int)file.OffsetOf(overflow.Page - _queued[0].Run.Page);
}
