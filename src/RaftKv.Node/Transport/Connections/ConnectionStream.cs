using System.Buffers;

namespace RaftKv.Node.Transport;

/// <summary>
/// A connection's byte stream, with a reader that wakes periodically and an optional non-blocking write. TLS runs on top of it, and so gets both
/// features. One thread reads, and one thread at a time writes.
/// </summary>
internal abstract class ConnectionStream : Stream
{
    /// <summary>The length of one wait. Closing a socket does not interrupt a wait on every system.</summary>
    public static readonly TimeSpan PollTimeout = TimeSpan.FromSeconds(0.5);

    private ArrayBufferWriter<byte>? _unsentBytes;
    private int _idlePollCount;

    /// <summary>Why the stream failed. Null if it has not, or if it reports failures through exceptions.</summary>
    public string? FailureReason { get; protected set; }

    /// <summary>How long the reader has waited since bytes last arrived. Time in which this process was paused is not included.</summary>
    public TimeSpan TimeSinceLastReceive => Volatile.Read(ref _idlePollCount) * PollTimeout;

    /// <summary>The first byte that has arrived, which tells the protocol of the other side.</summary>
    public byte? FirstReceivedByte { get; private set; }

    /// <summary>Called by the reader after each wait, whether bytes came or not.</summary>
    public Action? OnPollCompleted { get; set; }

    /// <summary>Whether <see cref="Write(ReadOnlySpan{byte})"/> buffers what cannot be sent immediately, until <see cref="Flush"/>.</summary>
    public bool IsWriteNonBlocking { get; set; }

    public bool HasUnsentBytes => _unsentBytes is { WrittenCount: > 0 };

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => throw new NotSupportedException(); set => throw new NotSupportedException(); }

    /// <summary>Waits for bytes without consuming them. Returns 0 if the peer closes first.</summary>
    public int Peek(Span<byte> buffer) => Receive(buffer, isPeek: true);

    public override int Read(Span<byte> buffer) => buffer.IsEmpty ? 0 : Receive(buffer, isPeek: false);

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    /// <summary>Sends without blocking, and returns the number of bytes accepted.</summary>
    public abstract int TrySend(ReadOnlySpan<byte> bytes);

    /// <summary>Enables TCP keepalive, if the stream is a socket.</summary>
    public virtual void EnableTcpKeepalive(TimeSpan idleTimeout)
    {
    }

    /// <summary>Waits a moment for the other side to close, so that it receives the last bytes that were sent.</summary>
    public virtual void LingerBeforeClose()
    {
    }

    /// <summary>Aborts the connection and wakes any blocked call. Thread-safe and idempotent.</summary>
    public abstract void Abort();

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        if (!IsWriteNonBlocking)
        {
            Flush();
            SendAll(buffer);
        }
        else if ((HasUnsentBytes ? 0 : TrySend(buffer)) is var sentBytes && sentBytes < buffer.Length)
        {
            (_unsentBytes ??= new ArrayBufferWriter<byte>()).Write(buffer[sentBytes..]);
        }
    }

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void Flush()
    {
        if (IsWriteNonBlocking || !HasUnsentBytes)
            return;
        SendAll(_unsentBytes!.WrittenSpan);
        _unsentBytes.ResetWrittenCount();
    }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    /// <summary>Waits, for at most <see cref="PollTimeout"/>, until <see cref="TrySend"/> may accept bytes.</summary>
    protected abstract void WaitUntilWritable();

    /// <summary>Waits for bytes for at most <see cref="PollTimeout"/>. Returns null on a timeout, and 0 if the peer has closed.</summary>
    protected abstract int? TryReceive(Span<byte> buffer, bool isPeek);

    private void SendAll(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            int sentBytes = TrySend(bytes);
            if (sentBytes == 0)
                WaitUntilWritable();
            bytes = bytes[sentBytes..];
        }
    }

    private int Receive(Span<byte> buffer, bool isPeek)
    {
        while (true)
        {
            int? count = TryReceive(buffer, isPeek);
            Volatile.Write(ref _idlePollCount, count is null ? _idlePollCount + 1 : 0);
            if (count == 0)
                return 0;
            OnPollCompleted?.Invoke();
            if (count is not { } receivedBytes)
                continue;
            FirstReceivedByte ??= buffer[0];
            return receivedBytes;
        }
    }
}
