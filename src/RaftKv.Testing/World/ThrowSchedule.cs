using RaftKv.Raft;

namespace RaftKv.Testing.World;

/// <summary>Decides when one kind of the application's code throws, and what.</summary>
internal sealed class ThrowSchedule(SplittableRandom random, Func<long> getNowMicros)
{
    private const string Message = "The simulation has made the application's code throw.";
    private const int SparedCallsMax = 12;

    private long _throwsUntilMicros;
    private int _callsUntilSingleThrow;

    public int ThrownCount { get; private set; }

    /// <summary>When the last exception was thrown, or -1.</summary>
    public long LastThrownAtMicros { get; private set; } = -1;

    /// <summary>Whether a schedule has thrown an exception, or one of its causes.</summary>
    public static bool IsInjected(Exception? failure) => failure is not null && (failure.Message == Message || IsInjected(failure.InnerException));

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
            0 => new TimeoutException(Message),
            1 => new IOException(Message),
            2 => new OperationCanceledException(Message),
            3 => new ObjectDisposedException(objectName: null, Message),
            4 => new ArgumentException(Message),
            _ => new InvalidOperationException(Message),
        };
    }
}
