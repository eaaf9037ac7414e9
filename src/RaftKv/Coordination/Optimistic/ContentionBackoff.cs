namespace RaftKv.Coordination;

/// <summary>Makes a process that writes one key continuously pause, so that other processes can write the key too. Thread-safe.</summary>
/// <remarks>
/// The process nearest to the leader wins every race of compare-and-swap requests, and a lost race leaves no trace that the winner could see. So the
/// winner backs off, not the loser. After a burst of commits, it waits until the key stops changing, or until the others have had their share of the
/// writes. This affects only fairness: the store decides what commits. Tests: HotKeyTests.
/// </remarks>
internal sealed class ContentionBackoff(IKeyValueStore store, TimeProvider time)
{
    // When more keys are tracked, the idle ones are forgotten.
    private const int KeysMax = 1024;

    // A key counts as contended for this many bursts after another process has written it.
    private const int ContentionWindowBursts = 3;
    private const int PollsMax = 48;

    // The writes that others may make for each of ours. It is just under 2, so that three busy processes never all wait at once.
    private const double OtherWritesPerOwnWrite = 1.75;

    // For how many bursts a process that has had less than its share continues without waiting.
    private const int CreditBurstsMax = 3;

    private static readonly BurstLimits UncontendedLimits = new(Commits: 32, TimeSpan.FromMilliseconds(100), QuietPolls: 1);
    private static readonly BurstLimits ContendedLimits = new(Commits: 8, TimeSpan.FromMilliseconds(40), QuietPolls: 4);
    private static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan PauseMax = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(1);
    private static readonly RangeOptions LocalRead = new() { Serializable = true, KeysOnly = true };

    private readonly Lock _lock = new();
    private Dictionary<string, WriteBurst> _bursts = [];
    private Dictionary<string, WriteBurst> _olderBursts = [];

    /// <summary>Records an attempt to commit.</summary>
    /// <param name="key">The key.</param>
    /// <param name="read">The pair that the attempt read, or null if the key did not exist.</param>
    /// <param name="start">The timestamp at which the attempt began.</param>
    /// <param name="writes">How many revisions it wrote, which is 0 after a conflict.</param>
    public void RecordAttempt(string key, KeyValue? read, long start, int writes)
    {
        lock (_lock)
        {
            WriteBurst burst = BurstOf(key);
            if (burst.Commits > 0 && time.GetElapsedTime(burst.LastActiveAt, start) > burst.Pause)
                burst.Reset();
            burst.LastActiveAt = time.GetTimestamp();
            burst.ObserveOtherWrites(read);
            if (writes > 0)
                burst.Add(writes, time.GetElapsedTime(start));
        }
    }

    /// <summary>Waits for other processes if this one has completed a burst.</summary>
    /// <returns>Whether it has waited.</returns>
    /// <exception cref="RaftKvException">The key could not be read.</exception>
    public async ValueTask<bool> WaitAsync(string key, CancellationToken cancellationToken)
    {
        WriteBurst burst;
        TimeSpan pause;
        lock (_lock)
        {
            burst = BurstOf(key);
            if (!burst.IsComplete || time.GetElapsedTime(burst.LastActiveAt) > burst.Pause)
                return false;
            pause = burst.End();
            if (burst.WriteCredit >= 0)
                return false;
        }
        WaitDeadline deadline = new(time, WaitMax);
        for (int polls = 1, quietPolls = 0; ; polls++)
        {
            // Cancels the wait and not the delay, because a canceled delay would continue on the thread pool.
            await Task.Delay(pause, time, CancellationToken.None).WaitAsync(cancellationToken).InPlace();
            RangeResult found = await store.RangeAsync(KeyRange.Single(key), LocalRead, cancellationToken).InPlace();
            lock (_lock)
            {
                quietPolls = burst.ObserveOtherWrites(found.Items is [var pair] ? pair : null) ? 0 : quietPolls + 1;
                if (burst.WriteCredit < 0 && quietPolls < burst.BurstLimits.QuietPolls && polls < PollsMax && !deadline.IsExpired)
                    continue;
                burst.WriteCredit = Math.Max(0, burst.WriteCredit);
                return true;
            }
        }
    }

    private WriteBurst BurstOf(string key)
    {
        if (_bursts.TryGetValue(key, out WriteBurst? burst))
            return burst;
        burst = _olderBursts.GetValueOrDefault(key) ?? new WriteBurst();
        if (_bursts.Count == KeysMax)
        {
            (_bursts, _olderBursts) = (_olderBursts, _bursts);
            _bursts.Clear();
        }
        return _bursts[key] = burst;
    }

    // A burst ends when it has reached both the commits and the duration. The duration keeps the timer's resolution from slowing a fast store.
    // The wait after a burst ends when QuietPolls reads in a row have found the key unchanged.
    private sealed record BurstLimits(int Commits, TimeSpan Duration, int QuietPolls);

    private sealed class WriteBurst
    {
        private long _burstNumber;
        private long _contendedUntilBurst;
        private long _writes;
        private TimeSpan _duration;
        private long? _version;

        /// <summary>The writes of other processes beyond their share. It is negative while they have had less.</summary>
        public double WriteCredit { get; set; }

        public int Commits { get; private set; }

        public long LastActiveAt { get; set; }

        public bool IsComplete => Commits >= BurstLimits.Commits && _duration >= BurstLimits.Duration;

        /// <summary>The time in which another process can finish a failing attempt and commit the next one.</summary>
        public TimeSpan Pause => Clamp(2 * _duration / Commits);

        public BurstLimits BurstLimits => _burstNumber < _contendedUntilBurst ? ContendedLimits : UncontendedLimits;

        /// <summary>Counts the writes of other processes from the key's version, and returns whether there were any.</summary>
        public bool ObserveOtherWrites(KeyValue? pair)
        {
            long version = pair?.Version ?? 0;
            // The version decreases after a deletion or a stale read.
            long otherWrites = Math.Max(0, version - (_version ?? version));
            _version = version;
            if (otherWrites > 0)
                (WriteCredit, _contendedUntilBurst) = (WriteCredit + otherWrites, _burstNumber + ContentionWindowBursts);
            return otherWrites > 0;
        }

        public void Add(int writes, TimeSpan duration) =>
            (Commits, _writes, _version, _duration) = (Commits + 1, _writes + writes, _version + writes, _duration + duration);

        public void Reset() => (Commits, _writes, _duration) = (0, 0, TimeSpan.Zero);

        /// <summary>Charges the burst to <see cref="WriteCredit"/>, and returns the time between the polls that follow.</summary>
        public TimeSpan End()
        {
            // Every 4th pause is twice as long, every 16th four times, and so on. That admits processes whose round trips are far longer than ours.
            long factor = 1L << (int)(long.TrailingZeroCount(++_burstNumber) / 2);
            (TimeSpan pause, double share) = (Clamp(Pause * factor), OtherWritesPerOwnWrite * _writes);
            WriteCredit = Math.Min(WriteCredit, CreditBurstsMax * share) - share;
            Reset();
            return pause;
        }

        private static TimeSpan Clamp(TimeSpan pause) => TimeSpan.FromTicks(Math.Clamp(pause.Ticks, PauseMin.Ticks, PauseMax.Ticks));
    }
}
