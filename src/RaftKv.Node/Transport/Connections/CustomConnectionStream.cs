using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using RaftKv.Node.Threads;

namespace RaftKv.Node.Transport;

/// <summary>
/// A connection over a stream that the application provides. That stream is called only on the thread pool, so it can never block one of the member's
/// threads. As with a socket, writes are buffered, and are still sent after the connection is closed.
/// </summary>
[SuppressMessage("Usage", "CA2213", Justification = "The sources have no timers, and calls that hang may still hold their tokens.")]
internal sealed class CustomConnectionStream(Stream stream) : ConnectionStream
{
    private const int ReadBufferBytes = 64 * 1024;
    private const int SendQueueBytesMax = 256 * 1024;

    private static readonly TimeSpan CloseLingerTimeout = TimeSpan.FromSeconds(2);

    private readonly CancellationTokenSource _abortCancellation = new();
    private readonly CancellationTokenSource _ioCancellation = new();

    // Owned by the reader.
    private readonly byte[] _readBuffer = new byte[ReadBufferBytes];
    private ReadOnlyMemory<byte> _unreadBytes;
    private Task<int>? _readTask;

    // Guards the fields below. Pulsed when the buffer has space or the connection is aborted.
    private readonly object _lock = new();
    private ArrayBufferWriter<byte> _queuedBytes = new();
    private ArrayBufferWriter<byte> _bytesBeingSent = new();
    private Task? _writeTask;
    private bool _isAborted;

    public override int TrySend(ReadOnlySpan<byte> bytes)
    {
        lock (_lock)
        {
            if (_isAborted)
                throw CreateAbortedException();
            int acceptedBytes = Math.Min(bytes.Length, SendQueueBytesMax - _queuedBytes.WrittenCount);
            _queuedBytes.Write(bytes[..acceptedBytes]);
            _writeTask ??= Task.Run(SendQueuedAsync);
            return acceptedBytes;
        }
    }

    public override void Abort()
    {
        Task writeTask;
        lock (_lock)
        {
            if (_isAborted)
                return;
            _isAborted = true;
            writeTask = _writeTask ?? Task.CompletedTask;
            Monitor.PulseAll(_lock);
        }
        _abortCancellation.Cancel();
        _ = Task.Run(() => DisposeAfterWriteAsync(writeTask));
    }

    protected override void WaitUntilWritable()
    {
        lock (_lock)
        {
            if (!_isAborted && _queuedBytes.WrittenCount == SendQueueBytesMax)
                Monitor.Wait(_lock, PollTimeout);
        }
    }

    protected override int? TryReceive(Span<byte> buffer, bool isPeek)
    {
        if (_unreadBytes.IsEmpty)
        {
            try
            {
                _abortCancellation.Token.ThrowIfCancellationRequested();
                _readTask ??= Task.Run(FillReadBufferAsync);
                if (!_readTask.Wait(PollTimeout, _abortCancellation.Token))
                    return null;
                _abortCancellation.Token.ThrowIfCancellationRequested();
            }
            catch (OperationCanceledException)
            {
                throw CreateAbortedException();
            }
            _unreadBytes = _readBuffer.AsMemory(0, _readTask.Result);
            _readTask = null;
        }
        int count = Math.Min(buffer.Length, _unreadBytes.Length);
        _unreadBytes.Span[..count].CopyTo(buffer);
        if (!isPeek)
            _unreadBytes = _unreadBytes[count..];
        return count;
    }

    private IOException CreateAbortedException() => new(FailureReason ?? "the connection is closed");

    private async Task<int> FillReadBufferAsync()
    {
        try
        {
            int count = await stream.ReadAsync(_readBuffer, _ioCancellation.Token).ConfigureAwait(false);
            return count is >= 0 and <= ReadBufferBytes
                ? count
                : throw new IOException($"The connection's stream returned the invalid count {count} for a read of {ReadBufferBytes} bytes.");
        }
        catch (Exception e)
        {
            AbortWithError(e);
            return 0;
        }
    }

    private async Task SendQueuedAsync()
    {
        try
        {
            while (TrySwapSendBuffers())
            {
                await stream.WriteAsync(_bytesBeingSent.WrittenMemory, _ioCancellation.Token).ConfigureAwait(false);
                await stream.FlushAsync(_ioCancellation.Token).ConfigureAwait(false);
            }
        }
        catch (Exception e)
        {
            AbortWithError(e);
        }
    }

    private bool TrySwapSendBuffers()
    {
        lock (_lock)
        {
            _bytesBeingSent.ResetWrittenCount();
            (_queuedBytes, _bytesBeingSent) = (_bytesBeingSent, _queuedBytes);
            Monitor.PulseAll(_lock);
            if (_bytesBeingSent.WrittenCount == 0)
                _writeTask = null;
            return _writeTask is not null;
        }
    }

    private void AbortWithError(Exception error)
    {
        lock (_lock)
        {
            if (!_isAborted)
                FailureReason ??= $"its stream failed: {error.GetBaseException().Message}";
        }
        Abort();
    }

    private async Task DisposeAfterWriteAsync(Task writeTask)
    {
        await writeTask.OrTimedOut(CloseLingerTimeout, TimerThreadTimeProvider.Instance).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _ioCancellation.CancelAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        // The connection has ended and the reason was reported, so another failure of the stream is ignored.
        await Task.Run(() => stream.DisposeAsync().AsTask()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
