using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;

namespace RaftKv.Client.Tests.Observers;

/// <summary>Loggers and listeners that throw at chosen points. A point is a callback and its subject, such as <c>measure raftkv.reads</c>.</summary>
internal sealed class ThrowingObservers : ILoggerFactory, ILoggerProvider
{
    private readonly ConcurrentDictionary<string, bool> _reachedPoints = new();
    private readonly MeterListener _meterListener = new();
    private readonly ActivityListener _activityListener;
    private readonly string _namePrefix;
    private volatile Func<string, bool> _throwsAt = static _ => false;
    private int _thrownCount;

    /// <param name="namePrefix">Selects the log categories, meters and activity sources.</param>
    public ThrowingObservers(string namePrefix = "RaftKv")
    {
        _namePrefix = namePrefix;
        _meterListener.InstrumentPublished = (instrument, listener) =>
        {
            if (!IsSelected(instrument.Meter.Name))
                return;
            listener.EnableMeasurementEvents(instrument);
            Reach($"publish {instrument.Name}");
        };
        _meterListener.MeasurementsCompleted = (instrument, _) => Reach($"complete {instrument.Name}");
        _meterListener.SetMeasurementEventCallback<long>((instrument, _, _, _) => Reach($"measure {instrument.Name}"));
        _meterListener.SetMeasurementEventCallback<double>((instrument, _, _, _) => Reach($"measure {instrument.Name}"));
        _meterListener.Start();
        _activityListener = new ActivityListener
        {
            ShouldListenTo = source => IsSelected(source.Name),
            Sample = (ref options) =>
            {
                Reach($"sample {options.Name}");
                return ActivitySamplingResult.AllDataAndRecorded;
            },
            ActivityStarted = activity => Reach($"start {activity.OperationName}"),
            ActivityStopped = activity => Reach($"stop {activity.OperationName}"),
        };
        ActivitySource.AddActivityListener(_activityListener);
        _reachedPoints.Clear();
    }

    public string[] ReachedPoints => [.. _reachedPoints.Keys.Order(StringComparer.Ordinal)];

    public int ThrownCount => Volatile.Read(ref _thrownCount);

    /// <summary>Throws at the points that begin with a text, up to a number of times.</summary>
    public void ThrowAt(string prefix, int times = int.MaxValue) =>
        _throwsAt = point => point.StartsWith(prefix, StringComparison.Ordinal) && Interlocked.Decrement(ref times) >= 0;

    public void ThrowExactlyAt(string point) => _throwsAt = point.Equals;

    public ILogger CreateLogger(string categoryName)
    {
        if (!IsSelected(categoryName))
            return Microsoft.Extensions.Logging.Abstractions.NullLogger.Instance;
        Reach($"create {categoryName}");
        return new Logger(this);
    }

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public void Dispose()
    {
        _throwsAt = static _ => false;
        _meterListener.Dispose();
        _activityListener.Dispose();
    }

    private bool IsSelected(string name) => name.StartsWith(_namePrefix, StringComparison.Ordinal);

    private void Reach(string point)
    {
        _reachedPoints[point] = true;
        if (!_throwsAt(point))
            return;
        Interlocked.Increment(ref _thrownCount);
        throw new IOException($"The observer fails at '{point}'.");
    }

    private sealed class Logger(ThrowingObservers observers) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull
        {
            observers.Reach("scope");
            return null;
        }

        public bool IsEnabled(LogLevel logLevel)
        {
            observers.Reach($"enabled {logLevel}");
            return true;
        }

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            observers.Reach($"log {eventId.Name}");
    }
}
