namespace RaftKv.Cli;

/// <summary>Judges by samples whether one thread of the pool is enough; see <see cref="PoolGovernor"/>.</summary>
internal sealed class PoolLoad
{
    /// <summary>The time between samples while there is one thread. Work waits twice as long at most behind a piece that takes long.</summary>
    public static readonly TimeSpan NarrowPause = TimeSpan.FromMilliseconds(4);

    /// <summary>Work that waits at so many samples in a row is more than one thread can do. Fewer happen at a steady rate by chance.</summary>
    public const int BackloggedSamplesMax = 12;

    // The time between samples while there are many: short after a rare hold-up, such as a collection, and ever longer if they are frequent.
    private static readonly TimeSpan WidePauseMin = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan WidePauseMax = TimeSpan.FromSeconds(1.6);
    private static readonly TimeSpan QuietTime = TimeSpan.FromSeconds(0.5);

    // With less work than this the samples cost more than one thread saves.
    private const int PiecesPerSecondMin = 300;

    private const double ProcessorsMax = 0.8;

    private TimeSpan _widePause = WidePauseMin;
    private Sample _last;

    // Since when no hold-up was seen, or when that was last found to be for long.
    private Sample _quietSince;
    private int _backlogged;

    /// <summary>Whether one thread is enough.</summary>
    public bool IsLight { get; private set; }

    /// <summary>When the next sample is due.</summary>
    public TimeSpan Pause => IsLight ? NarrowPause : _widePause;

    public void Add(Sample now)
    {
        IsLight = IsLight ? StaysLight(now) : BecomesLight(now);
        _last = now;
    }

    private bool BecomesLight(Sample now)
    {
        (_quietSince, _backlogged) = (now, 0);
        _widePause = _widePause < WidePauseMax ? 2 * _widePause : WidePauseMax;
        return !now.IsWorking && IsWorthIt(_last, now) && now.ProcessorTime - _last.ProcessorTime < ProcessorsMax * (now.At - _last.At);
    }

    private bool StaysLight(Sample now)
    {
        _backlogged = now.IsWaiting ? _backlogged + 1 : 0;
        if (_backlogged == BackloggedSamplesMax || (_last.IsWorking && now.IsWorking && now.Done == _last.Done))
            return false;
        if (now.At - _quietSince.At < QuietTime)
            return true;
        bool isWorthIt = IsWorthIt(_quietSince, now);
        (_quietSince, _widePause) = (now, WidePauseMin);
        return isWorthIt;
    }

    private static bool IsWorthIt(Sample from, Sample to) => to.Done - from.Done >= PiecesPerSecondMin * (to.At - from.At).TotalSeconds;

    /// <summary>The pool at one moment.</summary>
    /// <param name="At">The time since the first sample could have been taken.</param>
    /// <param name="ProcessorTime">What the whole process has used.</param>
    /// <param name="Done">How many pieces of work the pool has done.</param>
    /// <param name="IsWorking">Whether a thread is at work.</param>
    /// <param name="IsWaiting">Whether work waits for one.</param>
    internal readonly record struct Sample(TimeSpan At, TimeSpan ProcessorTime, long Done, bool IsWorking, bool IsWaiting);
}
