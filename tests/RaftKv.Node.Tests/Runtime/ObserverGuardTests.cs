using System.Diagnostics;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Tests.Support;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>The guards report an observer's exception, and lose as little telemetry as they can.</summary>
[Collection(nameof(Alone))]
public sealed class ObserverGuardTests
{
    private readonly string _name = TestContext.Current.Test!.UniqueID;

    [Fact]
    public void Failures_are_reported_once_a_minute_with_their_count()
    {
        ManualTime time = new();
        List<string> reports = [];
        ObserverFailureReporter reporter = new("A logger", time, (text, _) => reports.Add(text));

        for (int second = 0; second < 100; second++)
        {
            reporter.Report(new IOException());
            time.Advance(TimeSpan.FromSeconds(1));
        }

        Assert.Collection(reports, static first => Assert.EndsWith(": 1. ", first), static second => Assert.EndsWith(": 61. ", second));
    }

    [Fact]
    public void A_report_reaches_the_trace_and_survives_a_trace_listener_that_throws()
    {
        using StringWriter text = new();
        using TextWriterTraceListener working = new(text);
        using ThrowingTraceListener broken = new();
        Trace.Listeners.Add(working);
        Trace.Listeners.Add(broken);

        Exception? escaped = Record.Exception(static () => UnhandledErrorReporter.WriteToTrace("A logger. ", new IOException("Full.")));

        Trace.Listeners.Remove(working);
        Trace.Listeners.Remove(broken);
        Assert.Null(escaped);
        Assert.Contains("RaftKv: A logger. System.IO.IOException: Full.", text.ToString());
    }

    [Fact]
    public void A_logger_is_used_again_after_its_creation_and_its_scopes_have_thrown()
    {
        BreakableLogger inner = new() { IsBroken = true };
        ILogger logger = GuardedLogger.Create(inner, "category");
        logger.LogError("lost");
        inner.IsBroken = false;
        using (logger.BeginScope("fails at its end"))
        {
            inner.IsBroken = true;
            Assert.Null(logger.BeginScope("fails at once"));
        }
        inner.IsBroken = false;

        logger.LogError("kept");

        Assert.Equal(["kept"], inner.Lines);
    }

    [Fact]
    public void An_instrument_works_although_its_publication_has_thrown_and_is_not_read_after_disposal()
    {
        List<long> values = [];
        using MeterListener listener = new();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Name != _name)
                return;
            listener.EnableMeasurementEvents(instrument);
            throw new IOException();
        };
        listener.MeasurementsCompleted = static (_, _) => throw new IOException();
        listener.SetMeasurementEventCallback<long>((_, value, _, _) => values.Add(value));
        listener.Start();

        using (TaggedMeter meter = new(_name))
        {
            meter.CreateCounter("counter", "").Add(1);
            meter.CreateObservableGauge("gauge", static () => 2L, "");
            listener.RecordObservableInstruments();
        }
        listener.RecordObservableInstruments();

        listener.MeasurementsCompleted = null;
        Assert.Equal([1, 2], values);
    }

    [Fact]
    public void An_activity_starts_and_restores_its_parent_although_every_callback_throws()
    {
        using Activity parent = new Activity("parent").Start();
        using ActivityListener listener = new()
        {
            ShouldListenTo = source => source.Name == _name,
            Sample = static (ref _) => ActivitySamplingResult.AllData,
            ActivityStarted = static _ => throw new IOException(),
            ActivityStopped = static _ => throw new IOException(),
        };
        using ActivityListener undecided = new() { ShouldListenTo = source => source.Name == _name ? throw new IOException() : false };
        ActivitySource.AddActivityListener(listener);
        ActivitySource.AddActivityListener(undecided);
        Activity.CurrentChanged += Throw;
        try
        {
            using GuardedActivity? child = new GuardedActivitySource(_name).Start("child");
            Assert.Equal("child", Activity.Current?.OperationName);
        }
        finally
        {
            Activity.CurrentChanged -= Throw;
        }

        Assert.Same(parent, Activity.Current);

        void Throw(object? sender, ActivityChangedEventArgs change)
        {
            if (change.Current?.RootId == parent.RootId)
                throw new IOException();
        }
    }

    private sealed class ThrowingTraceListener : TraceListener
    {
        public override void Write(string? message) => throw new IOException();

        public override void WriteLine(string? message) => throw new IOException();
    }

    private sealed class BreakableLogger : ILoggerFactory, ILogger
    {
        public bool IsBroken { get; set; }

        public List<string> Lines { get; } = [];

        public ILogger CreateLogger(string categoryName) => ThisUnlessBroken();

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public IDisposable BeginScope<TState>(TState state)
            where TState : notnull => ThisUnlessBroken();

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            ThisUnlessBroken().Lines.Add(formatter(state, exception));

        public void Dispose() => ThisUnlessBroken();

        private BreakableLogger ThisUnlessBroken() => IsBroken ? throw new IOException() : this;
    }
}
