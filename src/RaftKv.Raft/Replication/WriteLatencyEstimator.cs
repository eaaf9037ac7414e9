namespace RaftKv.Raft.Replication;

/// <summary>Estimates how many ticks a disk takes for a write: this member's disk, or a peer's as its acknowledgements show it.</summary>
/// <remarks>The estimate follows the slowest recent write, so that a single fast write does not make an erratic disk look fast.</remarks>
internal struct WriteLatencyEstimator
{
    // The estimate decays over time, because an idle disk gives no samples, and a stall that has ended must not count forever.
    private const int HalfLifeTicks = 100;

    private int _peakLatencyTicks;
    private int _idleTicks;
    private bool _hasWriteCompletedThisTick;

    /// <summary>For how many ticks writes have been waiting without any of them completing.</summary>
    public int TicksWithoutWriteProgress { get; private set; }

    /// <summary>The estimate, including the write in flight.</summary>
    public readonly int EstimatedTicks => Math.Max(_peakLatencyTicks, TicksWithoutWriteProgress);

    /// <summary>The estimate from completed writes, rounded down. It is 0 for a write that merely spans a tick.</summary>
    public readonly int CompletedWriteLatencyTicks => Math.Max(0, _peakLatencyTicks - 1);

    public void Tick(bool hasPendingWrites)
    {
        _hasWriteCompletedThisTick = false;
        (TicksWithoutWriteProgress, _idleTicks) = hasPendingWrites ? (TicksWithoutWriteProgress + 1, 0) : (0, _idleTicks + 1);
        if (_idleTicks == HalfLifeTicks)
            (_peakLatencyTicks, _idleTicks) = (_peakLatencyTicks / 2, 0);
    }

    /// <summary>Records a completed write. Writes that complete in the same tick count once, because one flush acknowledges many.</summary>
    public void OnWriteCompleted()
    {
        if (!_hasWriteCompletedThisTick)
            _peakLatencyTicks = Math.Max(TicksWithoutWriteProgress, (int)(_peakLatencyTicks * 7L / 8));
        (TicksWithoutWriteProgress, _hasWriteCompletedThisTick) = (0, true);
    }
}
