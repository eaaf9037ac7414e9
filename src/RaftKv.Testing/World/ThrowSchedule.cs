using RaftKv.Raft;

namespace RaftKv.Testing.World;

/// <summary>Decides when one kind of the application's code throws, and what.</summary>
internal sealed class ThrowSchedule(string kind, SplittableRandom random, Func<long> getNowMicros)
{
    private const int SparedCallsMax = 12;

    private readonly string _message = $"The simulation has made a {kind} throw.";
    private long _throwsUntilMicros;
    private int _callsUntilSingleThrow;

    public int ThrownCount { get; private set; }

    /// <summary>When the last exception was thrown, or -1.</summary>
    public long LastThrownAtMicros { get; private set; } = -1;

    /// <summary>Whether an exception comes from this schedule.</summary>
    public bool HasThrown(Exception? failure) => failure?.Message == _message;

    /// <summary>Makes every call throw for a time. With 0, only one of the next calls throws.</summary>
    public void Begin(long durationMicros)
    {
        if (durationMicros == 0)
            _callsUntilSingleThrow = 1 + random.Next(SparedCallsMax);
        else
            _throwsUntilMicros = getNowMicros() + durationMicros;
    }

    public void End()
    {
        _throwsUntilMicros = 0;
        _callsUntilSingleThrow = 0;
    }

    /// <summary>Counts a call, and returns whether it must throw.</summary>
    public bool IsNextCallDue() => (_callsUntilSingleThrow > 0 && --_callsUntilSingleThrow == 0) || getNowMicros() < _throwsUntilMicros;

    public void ThrowIfDue()
    {
        if (IsNextCallDue())
            throw CreateException();
    }

    /// <summary>Returns the exception for a call that is due. The types include those to which the library gives a meaning of its own.</summary>
    public Exception CreateException()
    {
        ThrownCount++;
        LastThrownAtMicros = getNowMicros();
        return random.Next(6) switch
        {
            0 => new TimeoutException(_message),
            1 => new IOException(_message),
            2 => new OperationCanceledException(_message),
            3 => new ObjectDisposedException(objectName: null, _message),
            4 => new ArgumentException(_message),
            _ => new InvalidOperationException(_message),
        };
    }
}
