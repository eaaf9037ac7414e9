namespace RaftKv;

/// <summary>Wraps a clock so that exceptions from its timer callbacks go to a handler. Otherwise they would terminate the host process.</summary>
internal sealed class ExceptionCatchingTimeProvider(TimeProvider clock, Action<Exception> onError) : TimeProvider
{
    public TimeProvider InnerClock => clock;

    public override long TimestampFrequency => clock.TimestampFrequency;

    public override TimeZoneInfo LocalTimeZone => clock.LocalTimeZone;

    public TimeProvider WithInnerClock(TimeProvider innerClock) => new ExceptionCatchingTimeProvider(innerClock, onError);

    public override long GetTimestamp() => clock.GetTimestamp();

    public override DateTimeOffset GetUtcNow() => clock.GetUtcNow();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        clock.CreateTimer(timerState => InvokeAndReportErrors(callback, timerState), state, dueTime, period);

    private void InvokeAndReportErrors(TimerCallback callback, object? state)
    {
        try
        {
            callback(state);
        }
        catch (Exception exception)
        {
            UnhandledErrorReporter.Report(exception, onError);
        }
    }
}
