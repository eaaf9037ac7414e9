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

    private readonly List<(OverflowReference Run, Memory<byte> Destination)> _queuedReads = [];

    /// <summary>Queues a run. It is read and verified no later than <see cref="ReadQueued"/>.</summary>
    public void QueueRead(OverflowReference overflow, Memory<byte> destination)
    {
        if (_queuedReads is [.., var (lastOverflow, _)]
            && (overflow.FirstPageNumber != lastOverflow.FirstPageNumber + lastOverflow.PageCount(file.PageSizeBytes)
                || Math.Max(overflow.Length, lastOverflow.Length) > BatchedValueBytesMax
                || BufferOffsetOf(overflow) + overflow.Length > ReadBytesMax))
        {
            ReadQueued();
        }
        _queuedReads.Add((overflow, destination));
    }

    /// <summary>Reads the queued runs.</summary>
    /// <exception cref="StorageCorruptException">As with <see cref="PageFile.Read"/>.</exception>
    public void ReadQueued()
    {
        if (_queuedReads is [var (overflow, destination)])
            file.ReadOverflow(overflow, destination.Span);
        else if (_queuedReads.Count > 0)
            ReadCombined();
        _queuedReads.Clear();
    }

    private void ReadCombined()
    {
        OverflowReference lastOverflow = _queuedReads[^1].Run;
        byte[] bytes = ArrayPool<byte>.Shared.Rent(ReadBytesMax);
        try
        {
            file.ReadUnchecked(
                file.OffsetOf(_queuedReads[0].Run.FirstPageNumber), bytes.AsSpan(0, BufferOffsetOf(lastOverflow) + (int)lastOverflow.Length));
            foreach ((OverflowReference overflow, Memory<byte> destination) in _queuedReads)
            {
                ReadOnlySpan<byte> value = bytes.AsSpan(BufferOffsetOf(overflow), (int)overflow.Length);
                file.VerifyChecksum(overflow.FirstPageNumber, overflow.Checksum, value);
                value.CopyTo(destination.Span);
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(bytes);
        }
    }

    private int BufferOffsetOf(OverflowReference overflow) => (int)file.OffsetOf(overflow.FirstPageNumber - _queuedReads[0].Run.FirstPageNumber);
}
