using System.Buffers;

namespace RaftKv.Storage.Pages;

/// <summary>
/// Reads adjacent short overflow runs with one system call, because a call costs several times as much as copying a run. Values that were put in key
/// order are adjacent.
/// </summary>
internal sealed class OverflowRunReader(PageFile file)
{
    private const int RunBytesMax = 16 << 10;
    private const int ReadBytesMax = 64 << 10;

    private readonly List<(RunReference Run, Memory<byte> Destination)> _queued = [];

    /// <summary>Queues a run. It is read and verified no later than <see cref="Finish"/>.</summary>
    public void Add(RunReference run, Memory<byte> destination)
    {
        if (_queued is [.., var (last, _)]
            && (run.Page != last.Page + last.PageCount(file.PageSizeBytes) || Math.Max(run.Length, last.Length) > RunBytesMax
                || BufferOffsetOf(run) + run.Length > ReadBytesMax))
        {
            Finish();
        }
        _queued.Add((run, destination));
    }

    /// <summary>Reads the queued runs.</summary>
    /// <exception cref="StorageCorruptException">As with <see cref="PageFile.Read"/>.</exception>
    public void Finish()
    {
        if (_queued is [var (run, destination)])
            file.ReadRun(run, destination.Span);
        else if (_queued.Count > 0)
            ReadCombined();
        _queued.Clear();
    }

    private void ReadCombined()
    {
        RunReference last = _queued[^1].Run;
        byte[] bytes = ArrayPool<byte>.Shared.Rent(ReadBytesMax);
        try
        {
            file.ReadUnchecked(file.OffsetOf(_queued[0].Run.Page), bytes.AsSpan(0, BufferOffsetOf(last) + (int)last.Length));
            foreach ((RunReference run, Memory<byte> destination) in _queued)
            {
                ReadOnlySpan<byte> value = bytes.AsSpan(BufferOffsetOf(run), (int)run.Length);
                file.Check(run.Page, run.Checksum, value);
                value.CopyTo(destination.Span);
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(bytes);
        }
    }

    private int BufferOffsetOf(RunReference run) => (int)file.OffsetOf(run.Page - _queued[0].Run.Page);
}
