using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using RaftKv.Node.Threads;

namespace RaftKv.Node.Transport;

/// <summary>
/// A connection over a stream that the application provides. That stream is called only on the thread pool, so it can never block one of the member's
/// threads. As with a socket, writes are buffered, and are still sent after the connection is closed.
/// </summary>
[SuppressMessage("Usage", "CA2213", Justification = "The sources have no timers, and calls that hang may still hold their tokens.")]
internal sealed class ProvidedStream(Stream stream) : ConnectionStream
{
    private const int ReadBytes = 64 * 1024;
    private const int WaitingBytesMax = 256 * 1024;

    private static readonly TimeSpan LingerMax = TimeSpan.FromSeconds(2);

    private readonly CancellationTokenSource _aborted = new();
    private readonly CancellationTokenSource _released = new();

    // Owned by the reader.
    private readonly byte[] _readBuffer = new byte[ReadBytes];
    private ReadOnlyMemory<byte> _unread;
    private Task<int>? _reading;

    // Guards the fields below. Pulsed when the buffer has space or the connection is aborted.
    private readonly object _lock = new();
    private ArrayBufferWriter<byte> _waiting = new();
    private ArrayBufferWriter<byte> _sending = new();
    private Task? _writing;
    private bool _isAborted;

    public override int TrySend(ReadOnlySpan<byte> bytes)
    {
        lock (_lock)
        {
            if (_isAborted)
                throw AbortedError();
            int taken = Math.Min(bytes.Length, WaitingBytesMax - _waiting.WrittenCount);
            _waiting.Write(bytes[..taken]);
            _writing ??= Task.Run(SendWaitingAsync);
            return taken;
        }
    }

    public override void Abort()
    {
        Task writing;
        lock (_lock)
        {
            if (_isAborted)
                return;
            _isAborted = true;
            writing = _writing ?? Task.CompletedTask;
            Monitor.PulseAll(_lock);
        }
        _aborted.Cancel();
        _ = Task.Run(() => ReleaseAsync(writing));
    }

    protected override void WaitToSend()
    {
        lock (_lock)
        {
            if (!_isAborted && _waiting.WrittenCount == WaitingBytesMax)
                Monitor.Wait(_lock, WaitMax);
        }
    }

    protected override int? TryReceive(Span<byte> buffer, bool peeks)
    {
        if (_unread.IsEmpty)
        {
            try
            {
                _aborted.Token.ThrowIfCancellationRequested();
                _reading ??= Task.Run(ReceiveAsync);
                if (!_reading.Wait(WaitMax, _aborted.Token))
                    return null;
                _aborted.Token.ThrowIfCancellationRequested();
            }
            catch (OperationCanceledException)
            {
                throw AbortedError();
            }
            _unread = _readBuffer.AsMemory(0, _reading.Result);
            _reading = null;
        }
        int count = Math.Min(buffer.Length, _unread.Length);
        _unread.Span[..count].CopyTo(buffer);
        if (!peeks)
            _unread = _unread[count..];
        return count;
    }

    private IOException AbortedError() => new(Failure ?? "the connection is closed");

    private async Task<int> ReceiveAsync()
    {
        try
        {
            int count = await stream.ReadAsync(_readBuffer, _released.Token).ConfigureAwait(false);
            return count is >= 0 and <= ReadBytes
                ? count
                : throw new IOException($"The connection's stream returned the invalid count {count} for a read of {ReadBytes} bytes.");
        }
        catch (Exception e)
        {
            Fail(e);
            return 0;
        }
    }

    private async Task SendWaitingAsync()
    {
        try
        {
            while (TakeWaiting())
            {
                await stream.WriteAsync(_sending.WrittenMemory, _released.Token).ConfigureAwait(false);
                await stream.FlushAsync(_released.Token).ConfigureAwait(false);
            }
        }
        catch (Exception e)
        {
            Fail(e);
        }
    }

    private bool TakeWaiting()
    {
        lock (_lock)
        {
            _sending.ResetWrittenCount();
            (_waiting, _sending) = (_sending, _waiting);
            Monitor.PulseAll(_lock);
            if (_sending.WrittenCount == 0)
                _writing = null;
            return _writing is not null;
        }
    }

    private void Fail(Exception error)
    {
        lock (_lock)
        {
            if (!_isAborted)
                Failure ??= $"its stream failed: {error.GetBaseException().Message}";
        }
        Abort();
    }

    private async Task ReleaseAsync(Task writing)
    {
        await writing.WaitAsync(LingerMax, ThreadTimeProvider.Instance).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _released.CancelAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        // The connection has ended and the reason was reported, so another failure of the stream is ignored.
        await Task.Run(() => stream.DisposeAsync().AsTask()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
