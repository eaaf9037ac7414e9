using RaftKv.Node.Transport;

namespace RaftKv.Testing.Network;

/// <summary>Receives the snapshots of a <see cref="PatternSnapshotSource"/>, and verifies every byte without storing it.</summary>
/// <param name="held">The valid part that an earlier fetch received.</param>
internal sealed class PatternSnapshotSink(SnapshotHolding? held = null) : ISnapshotSink
{
    private readonly Lock _lock = new();
    private readonly TaskCompletionSource<string?> _fetchCompletion = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<long> _startOffsets = [];
    private byte[] _expectedBuffer = [];
    private SnapshotDescription? _description;
    private SnapshotHolding _receivedPrefix = held ?? default;

    /// <summary>Completes with null when the snapshot is complete, or with the reason for the failure. Ending twice is an error.</summary>
    public Task<string?> Ended => _fetchCompletion.Task;

    /// <summary>The offsets at which deliveries began, in order.</summary>
    public IReadOnlyList<long> Begins
    {
        get
        {
            lock (_lock)
                return [.. _startOffsets];
        }
    }

    /// <summary>The snapshot's description, or null before a delivery has begun.</summary>
    public SnapshotDescription? Description
    {
        get
        {
            lock (_lock)
                return _description;
        }
    }

    /// <summary>The part received so far. Pass it to a new sink to resume the fetch.</summary>
    public SnapshotHolding Holding
    {
        get
        {
            lock (_lock)
                return _receivedPrefix;
        }
    }

    /// <summary>Called with the end offset of each piece before the piece is accepted. If it throws, the fetch fails.</summary>
    public Action<long>? Writing { get; set; }

    SnapshotHolding? ISnapshotSink.Held => held;

    void ISnapshotSink.ReadBack(long offset, Span<byte> destination)
    {
        if (offset + destination.Length > _receivedPrefix.Bytes)
        {
            throw new TransportFaultException(
                $"The transport read back the snapshot up to offset {offset + destination.Length}, "
                    + $"but the sink has only {_receivedPrefix.Bytes} bytes.");
        }
        PatternSnapshotSource.Fill(_receivedPrefix.Id, offset, destination);
    }

    void ISnapshotSink.Begin(SnapshotDescription description, long offset)
    {
        ArgumentNullException.ThrowIfNull(description);
        lock (_lock)
        {
            ThrowIfEnded();
            bool isValidOffset = offset == 0 || (description.Id == _receivedPrefix.Id && offset <= _receivedPrefix.Bytes);
            if (!isValidOffset)
            {
                throw new TransportFaultException(
                    $"The transfer of snapshot {description.Id} resumed at offset {offset}, "
                        + $"which does not match the sink's progress ({_receivedPrefix}).");
            }
            _description = description;
            _receivedPrefix = new SnapshotHolding(description.Id, offset);
            _startOffsets.Add(offset);
        }
    }

    void ISnapshotSink.Write(long offset, ReadOnlySpan<byte> bytes)
    {
        Writing?.Invoke(offset + bytes.Length);
        lock (_lock)
        {
            ThrowIfEnded();
            if (_description is null || offset != _receivedPrefix.Bytes || bytes.IsEmpty)
            {
                throw new TransportFaultException(
                    $"The transport delivered {bytes.Length} bytes at offset {offset}, "
                        + $"which does not match the sink's progress ({_receivedPrefix}).");
            }
            if (_expectedBuffer.Length < bytes.Length)
                _expectedBuffer = new byte[bytes.Length];
            Span<byte> expectedBytes = _expectedBuffer.AsSpan(0, bytes.Length);
            PatternSnapshotSource.Fill(_receivedPrefix.Id, offset, expectedBytes);
            if (!bytes.SequenceEqual(expectedBytes))
                throw new TransportFaultException($"The transport delivered incorrect snapshot bytes at offset {offset}.");
            _receivedPrefix = _receivedPrefix with { Bytes = _receivedPrefix.Bytes + bytes.Length };
        }
    }

    void ISnapshotSink.Complete() => EndFetch(null);

    void ISnapshotSink.Abort(string reason) => EndFetch(reason);

    private void ThrowIfEnded()
    {
        if (_fetchCompletion.Task.IsCompleted)
            throw new TransportFaultException("The transport called the snapshot sink after the fetch had ended.");
    }

    private void EndFetch(string? reason)
    {
        if (!_fetchCompletion.TrySetResult(reason))
            throw new TransportFaultException("The transport reported the end of a snapshot fetch twice.");
    }
}
