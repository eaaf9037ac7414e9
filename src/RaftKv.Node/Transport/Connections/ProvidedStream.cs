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

    private readonly CancellationTokenSource _broken = new();
    private readonly CancellationTokenSource _released = new();

    // Owned by the reader.
    private readonly byte[] _arrived = new byte[ReadBytes];
    private ReadOnlyMemory<byte> _unread;
    private Task<int>? _reading;

    // Guards the fields below. Pulsed when the buffer has space or the connection is aborted.
    private readonly object _lock = new();
    private ArrayBufferWriter<byte> _waiting = new();
    private ArrayBufferWriter<byte> _leaving = new();
    private Task? _writing;
    private bool _isBroken;

    public override int TrySend(ReadOnlySpan<byte> bytes)
    {
        lock (_lock)
        {
            if (_isBroken)
                throw Broken();
            int taken = Math.Min(bytes.Length, WaitingBytesMax - _waiting.WrittenCount);
            _waiting.Write(bytes[..taken]);
            _writing ??= Task.Run(SendWaitingAsync);
            return taken;
        }
    }

    public override void Break()
    {
        Task writing;
        lock (_lock)
        {
            if (_isBroken)
                return;
            _isBroken = true;
            writing = _writing ?? Task.CompletedTask;
            Monitor.PulseAll(_lock);
        }
        _broken.Cancel();
        _ = Task.Run(() => ReleaseAsync(writing));
    }

    protected override void WaitToSend()
    {
        lock (_lock)
        {
            if (!_isBroken && _waiting.WrittenCount == WaitingBytesMax)
                Monitor.Wait(_lock, WaitMax);
        }
    }

    protected override int? TryReceive(Span<byte> room, bool peeks)
    {
        if (_unread.IsEmpty)
        {
            try
            {
                _broken.Token.ThrowIfCancellationRequested();
                _reading ??= Task.Run(ReceiveAsync);
                if (!_reading.Wait(WaitMax, _broken.Token))
                    return null;
                _broken.Token.ThrowIfCancellationRequested();
            }
            catch (OperationCanceledException)
            {
                throw Broken();
            }
            _unread = _arrived.AsMemory(0, _reading.Result);
            _reading = null;
        }
        int count = Math.Min(room.Length, _unread.Length);
        _unread.Span[..count].CopyTo(room);
        if (!peeks)
            _unread = _unread[count..];
        return count;
    }

    private IOException Broken() => new(Failure ?? "the connection is closed");

    private async Task<int> ReceiveAsync()
    {
        try
        {
            int count = await stream.ReadAsync(_arrived, _released.Token).ConfigureAwait(false);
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
                await stream.WriteAsync(_leaving.WrittenMemory, _released.Token).ConfigureAwait(false);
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
            _leaving.ResetWrittenCount();
            (_waiting, _leaving) = (_leaving, _waiting);
            Monitor.PulseAll(_lock);
            if (_leaving.WrittenCount == 0)
                _writing = null;
            return _writing is not null;
        }
    }

    private void Fail(Exception met)
    {
        lock (_lock)
        {
            if (!_isBroken)
                Failure ??= $"its stream failed: {met.GetBaseException().Message}";
        }
        Break();
    }

    private async Task ReleaseAsync(Task writing)
    {
        await writing.WaitAsync(LingerMax, ThreadTime.Instance).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _released.CancelAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        // The connection has ended and the reason was reported, so another failure of the stream is ignored.
        await Task.Run(() => stream.DisposeAsync().AsTask()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
