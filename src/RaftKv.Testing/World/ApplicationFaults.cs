using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Globalization;
using Microsoft.Extensions.Logging;
using RaftKv.Node.Telemetry;
using RaftKv.Raft;

namespace RaftKv.Testing.World;

/// <summary>
/// The loggers and listeners of a run, and when they and the decorators throw. The step <c>throw kind micros</c> affects all members. Its kind is
/// <c>logger</c>, <c>meter</c>, <c>tracer</c> or <c>decorator</c>, and a duration of 0 means once.
/// </summary>
/// <remarks>Listeners see the whole process, so these ignore whatever happens on another thread than the run's.</remarks>
internal sealed class ApplicationFaults : ILoggerFactory, ILogger
{
    private readonly int _threadId = Environment.CurrentManagedThreadId;
    private readonly Dictionary<string, ThrowSchedule> _schedules;
    private readonly HashSet<Meter> _meters = [];
    private readonly MeterListener _meterListener = new();
    private readonly ActivityListener _activityListener;

    public ApplicationFaults(SplittableRandom random, Func<long> getNowMicros)
    {
        _schedules = ObserverKinds.Append("decorator")
            .ToDictionary(static kind => kind, kind => new ThrowSchedule(kind, random.Fork(kind), getNowMicros));
        // The callback is set after the start, which would show it the instruments of other runs.
        _meterListener.Start();
        _meterListener.InstrumentPublished = Subscribe;
        _meterListener.SetMeasurementEventCallback<long>((_, _, _, _) => ThrowIfDue("meter"));
        _meterListener.SetMeasurementEventCallback<double>((_, _, _, _) => ThrowIfDue("meter"));
        _activityListener = new ActivityListener
        {
            // Not the source of queues, whose consumers in other runs would then read more keys.
            ShouldListenTo = NodeRequestTracer.Source.Wraps,
            Sample = (ref _) =>
            {
                ThrowIfDue("tracer");
                return IsOnRunThread ? ActivitySamplingResult.PropagationData : ActivitySamplingResult.None;
            },
            ActivityStarted = _ => ThrowIfDue("tracer"),
            ActivityStopped = _ => ThrowIfDue("tracer"),
        };
        ActivitySource.AddActivityListener(_activityListener);
    }

    public static IReadOnlyList<string> ObserverKinds { get; } = ["logger", "meter", "tracer"];

    public ThrowSchedule Decorators => _schedules["decorator"];

    public long LastObserverThrowMicros => ObserverKinds.Max(kind => _schedules[kind].LastThrownAtMicros);

    private bool IsOnRunThread => Environment.CurrentManagedThreadId == _threadId;

    public static bool IsStep(string words) => words.StartsWith("throw ", StringComparison.Ordinal);

    public void RunStep(string words)
    {
        if (words.Split(' ') is not [_, var kind, var micros] || !_schedules.TryGetValue(kind, out ThrowSchedule? schedule))
            throw new FormatException($"'{words}' is not a valid fault. Write 'throw', one of {string.Join(", ", _schedules.Keys)}, and a duration.");
        schedule.Begin(long.Parse(micros, CultureInfo.InvariantCulture));
    }

    public ILogger CreateLogger(string categoryName)
    {
        ThrowIfDue("logger");
        return this;
    }

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel)
    {
        ThrowIfDue("logger");
        return true;
    }

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
        ThrowIfDue("logger");

    public void Dispose()
    {
        _activityListener.Dispose();
        _meterListener.Dispose();
        // A killed process disposes of nothing, and its meter would keep it alive.
        foreach (Meter meter in _meters)
            meter.Dispose();
    }

    private void Subscribe(Instrument instrument, MeterListener listener)
    {
        if (!IsOnRunThread || instrument.Meter.Name != NodeMetrics.MeterName)
            return;
        _meters.Add(instrument.Meter);
        listener.EnableMeasurementEvents(instrument);
        ThrowIfDue("meter");
    }

    private void ThrowIfDue(string kind)
    {
        if (IsOnRunThread)
            _schedules[kind].ThrowIfDue();
    }
}
