namespace RaftKv;

/// <summary>Reports the exceptions of one kind of observer, at most once a minute, without using a logger or a listener.</summary>
/// <param name="kind">The kind of observer, as the subject of a sentence.</param>
/// <param name="clock">Measures the interval.</param>
/// <param name="write">Receives each report. It must not throw.</param>
internal sealed class ObserverFailureReporter(string kind, TimeProvider clock, Action<string, Exception> write)
{
    private readonly LogRateLimiter _reportLimiter = new(TimeSpan.FromMinutes(1));
    private long _failureCount;

    public static ObserverFailureReporter Loggers { get; } = ToTrace("A logger");

    public static ObserverFailureReporter MeterListeners { get; } = ToTrace("A meter listener");

    public static ObserverFailureReporter ActivityListeners { get; } = ToTrace("An activity listener");

    /// <summary>Makes a call that reaches observers. Hot paths catch the exception themselves, to avoid the delegate.</summary>
    public void Run(Action call)
    {
        try
        {
            call();
        }
        catch (Exception failure)
        {
            Report(failure);
        }
    }

    public void Report(Exception failure)
    {
        long failureCount = Interlocked.Increment(ref _failureCount);
        if (_reportLimiter.TryAcquire(clock))
            write($"{kind} has thrown an exception, so some telemetry is lost. Failures so far: {failureCount}. ", failure);
    }

    private static ObserverFailureReporter ToTrace(string kind) => new(kind, TimeProvider.System, UnhandledErrorReporter.WriteToTrace);
}
