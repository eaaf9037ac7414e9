using System.Net.WebSockets;

namespace RaftKv.Etcd.Gateway;

/// <summary>A stream that sends each line as one WebSocket message.</summary>
/// <param name="socket">The socket.</param>
/// <param name="abortToken">Cancels a send in flight, which aborts the socket. A caller's token only prevents the next send.</param>
internal sealed class WebSocketLineStream(WebSocket socket, CancellationToken abortToken) : Stream
{
    private bool _isMidLine;

    public bool HasWritten { get; private set; }

    public override bool CanRead => false;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => throw new NotSupportedException(); set => throw new NotSupportedException(); }

    /// <summary>Finishes the last line and sends the close message.</summary>
    public async Task FinishLineAndCloseAsync()
    {
        if (_isMidLine)
            await WriteAsync("\n"u8.ToArray(), abortToken).ConfigureAwait(false);
        await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, abortToken).ConfigureAwait(false);
    }

    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            while (!buffer.IsEmpty)
            {
                cancellationToken.ThrowIfCancellationRequested();
                int newlineIndex = buffer.Span.IndexOf((byte)'\n');
                (HasWritten, _isMidLine) = (true, newlineIndex < 0);
                await socket.SendAsync(
                    _isMidLine ? buffer : buffer[..newlineIndex], WebSocketMessageType.Text, !_isMidLine, abortToken).ConfigureAwait(false);
                buffer = _isMidLine ? default : buffer[(newlineIndex + 1)..];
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
