using System.Runtime.ExceptionServices;

namespace RaftKv.Node;

/// <summary>
/// A forward-only stream that the application's code gets. That code may catch or wrap the disk's exceptions, so the stream remembers the first one.
/// Disposing of the stream does nothing.
/// </summary>
internal abstract class CheckpointStream : Stream
{
    protected const int BufferBytes = 64 * 1024;

    private ExceptionDispatchInfo? _diskFailure;

    public override bool CanRead => false;

    public override bool CanWrite => false;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException("The stream of a checkpoint cannot seek.");

    public override long Position
    {
        get => Length;
        set => SetLength(value);
    }

    public override long Seek(long offset, SeekOrigin origin) => Length;

    public override void SetLength(long value) => _ = Length;

    public override int Read(byte[] buffer, int offset, int count) =>
        CanRead ? Read(buffer.AsSpan(offset, count)) : throw new NotSupportedException("The stream passed to Save is write-only.");

    public override void Write(byte[] buffer, int offset, int count) =>
        Write(CanWrite ? buffer.AsSpan(offset, count) : throw new NotSupportedException("The stream passed to Load is read-only."));

    public override void Flush()
    {
        // A checkpoint is flushed once, when it is complete.
    }

    /// <summary>Throws the disk's exception, if there was one.</summary>
    public void ThrowIfFailed() => _diskFailure?.Throw();

    /// <summary>Fills or empties the buffer.</summary>
    protected void FillOrFlushBuffer()
    {
        ThrowIfFailed();
        try
        {
            FillOrFlushBufferCore();
        }
        catch (Exception failure)
        {
            _diskFailure = ExceptionDispatchInfo.Capture(failure);
            throw;
        }
    }

    protected abstract void FillOrFlushBufferCore();
}
