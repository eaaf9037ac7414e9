namespace RaftKv.EtcdFiles;

/// <summary>Wraps a stream, and reports the number of bytes written.</summary>
/// <param name="inner">The stream to write to. It is left open.</param>
/// <param name="totalBytes">The expected total size.</param>
/// <param name="progress">Receives the number of bytes written and the total size. May be null.</param>
internal sealed class ProgressStream(Stream inner, long totalBytes, Action<long, long>? progress) : Stream
{
    private long _bytesWritten;

    public override bool CanRead => false;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => totalBytes;

    public override long Position
    {
        get => _bytesWritten;
        set => throw new NotSupportedException();
    }

    public override void Write(byte[] buffer, int offset, int count)
    {
        inner.Write(buffer, offset, count);
        _bytesWritten += count;
        progress?.Invoke(_bytesWritten, totalBytes);
    }

    public override void Flush() => inner.Flush();

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();
}
