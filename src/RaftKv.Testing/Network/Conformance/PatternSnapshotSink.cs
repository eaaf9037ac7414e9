using RaftKv.Node.Transport;

namespace RaftKv.Testing.Network;

/// <summary>Receives the snapshots of a <see cref="PatternSnapshotSource"/>, and verifies every byte without storing it.</summary>
/// <param name="held">The valid part that an earlier fetch received.</param>
public sealed class PatternSnapshotSink(SnapshotHolding? held = null) : ISnapshotSink
{
    private readonly Lock _lock = new();
    private readonly TaskCompletionSource<string?> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<long> _startOffsets = [];
    private byte[] _expected = [];
    private SnapshotDescription? _description;
    private SnapshotHolding _received = held ?? default;

    /// <summary>Completes with null when the snapshot is complete, or with the reason for the failure. Ending twice is an error.</summary>
    public Task<string?> Ended => _ended.Task;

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
                return _received;
        }
    }

    /// <summary>Called with the end offset of each piece before the piece is accepted. If it throws, the fetch fails.</summary>
    public Action<long>? Writing { get; set; }

    SnapshotHolding? ISnapshotSink.Held => held;

    void ISnapshotSink.ReadBack(long offset, Span<byte> destination)
    {
        if (offset + destination.Length > _received.Bytes)
        {
            throw new TransportFaultException(
                $"The transport read back the snapshot up to offset {offset + destination.Length}, but the sink has only {_received.Bytes} bytes.");
        }
        PatternSnapshotSource.Fill(_received.Id, offset, destination);
    }

    void ISnapshotSink.Begin(SnapshotDescription description, long offset)
    {
        ArgumentNullException.ThrowIfNull(description);
        lock (_lock)
        {
            ThrowIfEnded();
            bool isValidOffset = offset == 0 || (description.Id == _received.Id && offset <= _received.Bytes);
            if (!isValidOffset)
            {
                throw new TransportFaultException(
                    $"The transfer of snapshot {description.Id} resumed at offset {offset}, which does not match the sink's progress ({_received}).");
            }
            _description = description;
            _received = new SnapshotHolding(description.Id, offset);
            _startOffsets.Add(offset);
        }
    }

    void ISnapshotSink.Write(long offset, ReadOnlySpan<byte> bytes)
    {
        Writing?.Invoke(offset + bytes.Length);
        lock (_lock)
        {
            ThrowIfEnded();
            if (_description is null || offset != _received.Bytes || bytes.IsEmpty)
            {
                throw new TransportFaultException(
                    $"The transport delivered {bytes.Length} bytes at offset {offset}, which does not match the sink's progress ({_received}).");
            }
            if (_expected.Length < bytes.Length)
                _expected = new byte[bytes.Length];
            Span<byte> expected = _expected.AsSpan(0, bytes.Length);
            PatternSnapshotSource.Fill(_received.Id, offset, expected);
            if (!bytes.SequenceEqual(expected))
                throw new TransportFaultException($"The transport delivered incorrect snapshot bytes at offset {offset}.");
            _received = _received with { Bytes = _received.Bytes + bytes.Length };
        }
    }

    void ISnapshotSink.Complete() => End(null);

    void ISnapshotSink.Abort(string reason) => End(reason);

    private void ThrowIfEnded()
    {
        if (_ended.Task.IsCompleted)
            throw new TransportFaultException("The transport called the snapshot sink after the fetch had ended.");
    }

    private void End(string? reason)
    {
        if (!_ended.TrySetResult(reason))
            throw new TransportFaultException("The transport reported the end of a snapshot fetch twice.");
    }
}
