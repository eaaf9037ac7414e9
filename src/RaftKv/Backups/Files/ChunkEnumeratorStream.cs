namespace RaftKv.Backups;

/// <summary>A read-only, forward-only stream over lazily produced chunks.</summary>
internal sealed class ChunkEnumeratorStream(IEnumerator<ReadOnlyMemory<byte>> pieces) : SequentialStream
{
    private ReadOnlyMemory<byte> _rest;
    private volatile bool _isClosed;

    public override int Read(Span<byte> buffer)
    {
        while (_rest.IsEmpty && pieces.MoveNext())
            _rest = pieces.Current;
        // A target may keep reading after its backup was canceled. Throw, because returning 0 would look like the end of a complete file.
        ObjectDisposedException.ThrowIf(_isClosed, this);
        int count = Math.Min(buffer.Length, _rest.Length);
        _rest.Span[..count].CopyTo(buffer);
        _rest = _rest[count..];
        return count;
    }

    protected override void Dispose(bool disposing)
    {
        _isClosed = true;
        base.Dispose(disposing);
    }
}
