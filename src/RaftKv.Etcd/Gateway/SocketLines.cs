using System.Net.WebSockets;

namespace RaftKv.Etcd.Gateway;

/// <summary>A stream that sends each line as one WebSocket message.</summary>
/// <param name="socket">The socket.</param>
/// <param name="dropped">Cancels a send in flight, which aborts the socket. A caller's token only prevents the next send.</param>
internal sealed class SocketLines(WebSocket socket, CancellationToken dropped) : Stream
{
    private bool _isInLine;

    public bool HasWritten { get; private set; }

    public override bool CanRead => false;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => throw new NotSupportedException(); set => throw new NotSupportedException(); }

    /// <summary>Finishes the last line and sends the close message.</summary>
    public async Task EndAsync()
    {
        if (_isInLine)
            await WriteAsync("\n"u8.ToArray(), dropped).ConfigureAwait(false);
        await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, dropped).ConfigureAwait(false);
    }

    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            while (!buffer.IsEmpty)
            {
                cancellationToken.ThrowIfCancellationRequested();
                int end = buffer.Span.IndexOf((byte)'\n');
                (HasWritten, _isInLine) = (true, end < 0);
                await socket.SendAsync(_isInLine ? buffer : buffer[..end], WebSocketMessageType.Text, !_isInLine, dropped).ConfigureAwait(false);
                buffer = _isInLine ? default : buffer[(end + 1)..];
            }
        }
        catch (WebSocketException e)
        {
            // Report a disconnected client as other transports do.
            throw new IOException(e.Message, e);
        }
    }

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override void Flush()
    {
        // Nothing is buffered.
    }

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();
}
