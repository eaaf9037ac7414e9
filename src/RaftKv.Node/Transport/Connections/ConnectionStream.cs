using System.Buffers;

namespace RaftKv.Node.Transport;

/// <summary>
/// The bytes of a connection, whose reader is woken at intervals, and whose writer may choose not to wait. TLS runs on top and so has
/// both. One thread reads and one at a time writes.
/// </summary>
internal abstract class ConnectionStream : Stream
{
    /// <summary>How long one wait lasts. Not every system ends a wait when its socket is closed.</summary>
    public static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(0.5);

    private ArrayBufferWriter<byte>? _unsent;
    private int _emptyWaits;

    /// <summary>Why the bytes stopped by themselves, in words; null while they have not, or where exceptions tell it.</summary>
    public string? Failure { get; protected set; }

    /// <summary>How long the reader has waited since bytes last came. A pause of this process does not count.</summary>
    public TimeSpan Silence => Volatile.Read(ref _emptyWaits) * WaitMax;

    /// <summary>Called by the reader after each wait, whether bytes came or not.</summary>
    public Action? Waited { get; set; }

    /// <summary>Whether <see cref="Write(ReadOnlySpan{byte})"/> keeps what is not taken at once, until <see cref="Flush"/>.</summary>
    public bool KeepsUnsent { get; set; }

    public bool HasUnsent => _unsent is { WrittenCount: > 0 };

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => throw new NotSupportedException(); set => throw new NotSupportedException(); }

    /// <summary>Waits for bytes and leaves them where they are; 0 when the other side closed instead.</summary>
    public int Peek(Span<byte> room) => Receive(room, peeks: true);

    public override int Read(Span<byte> buffer) => buffer.IsEmpty ? 0 : Receive(buffer, peeks: false);

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    /// <summary>Sends what is taken at once; returns how many bytes that was.</summary>
    public abstract int TrySend(ReadOnlySpan<byte> bytes);

    /// <summary>Has the kernel, if there is one below, break the connection when the other machine is silent.</summary>
    public virtual void ProbeByKernel(TimeSpan silenceMax)
    {
    }

    /// <summary>Waits a moment for the other side to close, so that it receives the last bytes that were sent.</summary>
    public virtual void Linger()
    {
    }

    /// <summary>Ends the connection; whoever waits for it notices. May be called from any thread, and again.</summary>
    public abstract void Break();

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        if (!KeepsUnsent)
        {
            Flush();
            SendAll(buffer);
        }
        else if ((HasUnsent ? 0 : TrySend(buffer)) is var sent && sent < buffer.Length)
        {
            (_unsent ??= new ArrayBufferWriter<byte>()).Write(buffer[sent..]);
        }
    }

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void Flush()
    {
        if (KeepsUnsent || !HasUnsent)
            return;
        SendAll(_unsent!.WrittenSpan);
        _unsent.ResetWrittenCount();
    }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    /// <summary>Waits until <see cref="TrySend"/> may take bytes, for <see cref="WaitMax"/> at most.</summary>
    protected abstract void WaitToSend();

    /// <summary>Waits for bytes, for <see cref="WaitMax"/> at most; null when none came, 0 when the other side closed.</summary>
    protected abstract int? TryReceive(Span<byte> room, bool peeks);

    private void SendAll(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            int sent = TrySend(bytes);
            if (sent == 0)
                WaitToSend();
            bytes = bytes[sent..];
        }
    }

    private int Receive(Span<byte> room, bool peeks)
    {
        while (true)
        {
            int? count = TryReceive(room, peeks);
            Volatile.Write(ref _emptyWaits, count is null ? _emptyWaits + 1 : 0);
            if (count == 0)
                return 0;
            Waited?.Invoke();
            if (count is { } came)
                return came;
        }
    }
}
