namespace RaftKv.Coordination;

/// <summary>Makes a process that writes one key continuously pause, so that other processes can write the key too. Thread-safe.</summary>
/// <remarks>
/// The process nearest to the leader wins every race of compare-and-swap requests, and a lost race leaves no trace that the winner could see. So the
/// winner backs off, not the loser. After a burst of commits, it waits until the key stops changing, or until the others have had their share of the
/// writes. This affects only fairness: the store decides what commits. Tests: HotKeyTests.
/// </remarks>
internal sealed class ContentionBackoff(IKeyValueStore store, TimeProvider timeProvider)
{
    // When more keys are tracked, the idle ones are forgotten.
    private const int TrackedKeysMax = 1024;

    // A key counts as contended for this many bursts after another process has written it.
    private const int BurstsUntilUncontended = 3;
    private const int PollsMax = 48;

    // The writes that others may make for each of ours. It is just under 2, so that three busy processes never all wait at once.
    private const double OtherWritesPerOwnWrite = 1.75;

    // For how many bursts a process that has had less than its share continues without waiting.
    private const int CatchUpBurstsMax = 3;

    private static readonly BurstLimits UncontendedLimits = new(CommitCount: 32, TimeSpan.FromMilliseconds(100), QuietPollCount: 1);
    private static readonly BurstLimits ContendedLimits = new(CommitCount: 8, TimeSpan.FromMilliseconds(40), QuietPollCount: 4);
    private static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan PauseMax = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan TotalWaitMax = TimeSpan.FromSeconds(1);
    private static readonly RangeOptions LocalReadOptions = new() { Serializable = true, KeysOnly = true };

    private readonly Lock _lock = new();
    private Dictionary<string, WriteBurst> _bursts = [];
    private Dictionary<string, WriteBurst> _olderBursts = [];

    /// <summary>Records an attempt to commit.</summary>
    /// <param name="key">The key.</param>
    /// <param name="observedPair">The pair that the attempt read, or null if the key did not exist.</param>
    /// <param name="startTimestamp">The timestamp at which the attempt began.</param>
    /// <param name="writeCount">How many revisions it wrote, which is 0 after a conflict.</param>
    public void RecordAttempt(string key, KeyValue? observedPair, long startTimestamp, int writeCount)
    {
        lock (_lock)
        {
            WriteBurst burst = GetOrAddBurst(key);
            if (burst.CommitCount > 0 && timeProvider.GetElapsedTime(burst.LastActiveAt, startTimestamp) > burst.PauseDuration)
                burst.Reset();
            burst.LastActiveAt = timeProvider.GetTimestamp();
            burst.ObserveOtherWrites(observedPair);
            if (writeCount > 0)
                burst.RecordCommit(writeCount, timeProvider.GetElapsedTime(startTimestamp));
        }
    }

    /// <summary>Waits for other processes if this one has completed a burst.</summary>
    /// <returns>Whether it has waited.</returns>
    /// <exception cref="RaftKvException">The key could not be read.</exception>
    public async ValueTask<bool> YieldToOtherWritersAsync(string key, CancellationToken cancellationToken)
    {
        WriteBurst burst;
        TimeSpan pause;
        lock (_lock)
        {
            burst = GetOrAddBurst(key);
            if (!burst.HasReachedLimits || timeProvider.GetElapsedTime(burst.LastActiveAt) > burst.PauseDuration)
                return false;
            pause = burst.EndAndGetPause();
            if (burst.ExcessWritesByOthers >= 0)
                return false;
        }
        WaitDeadline deadline = new(timeProvider, TotalWaitMax);
        for (int pollCount = 1, quietPollCount = 0; ; pollCount++)
        {
            await InPlaceTask.Delay(pause, timeProvider).OrCanceled(cancellationToken).InPlace();
            RangeResult rangeResult = await store.RangeAsync(KeyRange.Single(key), LocalReadOptions, cancellationToken).InPlace();
            lock (_lock)
            {
                quietPollCount = burst.ObserveOtherWrites(rangeResult.Items is [var pair] ? pair : null) ? 0 : quietPollCount + 1;
                if (burst.ExcessWritesByOthers < 0 && quietPollCount < burst.BurstLimits.QuietPollCount && pollCount < PollsMax
                    && !deadline.IsExpired)
                    continue;
                burst.ExcessWritesByOthers = Math.Max(0, burst.ExcessWritesByOthers);
                return true;
            }
        }
    }

    private WriteBurst GetOrAddBurst(string key)
    {
        if (_bursts.TryGetValue(key, out WriteBurst? burst))
            return burst;
        burst = _olderBursts.GetValueOrDefault(key) ?? new WriteBurst();
        if (_bursts.Count == TrackedKeysMax)
        {
            (_bursts, _olderBursts) = (_olderBursts, _bursts);
            _bursts.Clear();
        }
        return _bursts[key] = burst;
    }

    // A burst ends when it has reached both the commits and the duration. The duration keeps the timer's resolution from slowing a fast store.
    // The wait after a burst ends when QuietPollCount reads in a row have found the key unchanged.
    private sealed record BurstLimits(int CommitCount, TimeSpan Duration, int QuietPollCount);

    private sealed class WriteBurst
    {
        private long _burstNumber;
        private long _contendedUntilBurst;
        private long _writeCount;
        private TimeSpan _totalCommitDuration;
        private long? _lastKeyVersion;

        /// <summary>The writes of other processes beyond their share. It is negative while they have had less.</summary>
        public double ExcessWritesByOthers { get; set; }

        public int CommitCount { get; private set; }

        public long LastActiveAt { get; set; }

        public bool HasReachedLimits => CommitCount >= BurstLimits.CommitCount && _totalCommitDuration >= BurstLimits.Duration;

        /// <summary>The time in which another process can finish a failing attempt and commit the next one.</summary>
        public TimeSpan PauseDuration => Clamp(2 * _totalCommitDuration / CommitCount);

        public BurstLimits BurstLimits => _burstNumber < _contendedUntilBurst ? ContendedLimits : UncontendedLimits;

        /// <summary>Counts the writes of other processes from the key's version, and returns whether there were any.</summary>
        public bool ObserveOtherWrites(KeyValue? pair)
        {
            long version = pair?.Version ?? 0;
            // The version decreases after a deletion or a stale read.
            long otherWriteCount = Math.Max(0, version - (_lastKeyVersion ?? version));
            _lastKeyVersion = version;
            if (otherWriteCount > 0)
                (ExcessWritesByOthers, _contendedUntilBurst) = (ExcessWritesByOthers + otherWriteCount, _burstNumber + BurstsUntilUncontended);
            return otherWriteCount > 0;
        }

        public void RecordCommit(int writeCount, TimeSpan duration) =>
            (CommitCount, _writeCount, _lastKeyVersion, _totalCommitDuration) =
                (CommitCount + 1, _writeCount + writeCount, _lastKeyVersion + writeCount, _totalCommitDuration + duration);

        public void Reset() => (CommitCount, _writeCount, _totalCommitDuration) = (0, 0, TimeSpan.Zero);

        /// <summary>Charges the burst to <see cref="ExcessWritesByOthers"/>, and returns the time between the polls that follow.</summary>
        public TimeSpan EndAndGetPause()
        {
            // Every 4th pause is twice as long, every 16th four times, and so on. That admits processes whose round trips are far longer than ours.
            long pauseFactor = 1L << (int)(long.TrailingZeroCount(++_burstNumber) / 2);
            (TimeSpan pause, double writesOwedToOthers) = (Clamp(PauseDuration * pauseFactor), OtherWritesPerOwnWrite * _writeCount);
            ExcessWritesByOthers = Math.Min(ExcessWritesByOthers, CatchUpBurstsMax * writesOwedToOthers) - writesOwedToOthers;
            Reset();
            return pause;
        }

        private static TimeSpan Clamp(TimeSpan pause) => TimeSpan.FromTicks(Math.Clamp(pause.Ticks, PauseMin.Ticks, PauseMax.Ticks));
    }
}
