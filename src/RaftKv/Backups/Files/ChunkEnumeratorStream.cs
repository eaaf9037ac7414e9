namespace RaftKv.Backups;

/// <summary>A read-only, forward-only stream over lazily produced chunks.</summary>
internal sealed class ChunkEnumeratorStream(IEnumerator<ReadOnlyMemory<byte>> chunks) : SequentialStream
{
    private ReadOnlyMemory<byte> _chunkRemainder;
    private volatile bool _isClosed;

    public override int Read(Span<byte> buffer)
    {
        while (_chunkRemainder.IsEmpty && chunks.MoveNext())
            _chunkRemainder = chunks.Current;
        // A target may keep reading after its backup was canceled. Throw, because returning 0 would look like the end of a complete file.
        ObjectDisposedException.ThrowIf(_isClosed, this);
        int count = Math.Min(buffer.Length, _chunkRemainder.Length);
        _chunkRemainder.Span[..count].CopyTo(buffer);
        _chunkRemainder = _chunkRemainder[count..];
        return count;
    }

    protected override void Dispose(bool disposing)
    {
        _isClosed = true;
        base.Dispose(disposing);
    }
}
