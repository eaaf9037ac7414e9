using RaftKv.Node.Telemetry;

namespace RaftKv.Objects;

/// <summary>Runs one kind of background work for a replica, one run at a time and with a pause between starts. Not thread-safe.</summary>
/// <param name="host">The store.</param>
/// <param name="objectName">The object's name.</param>
/// <param name="description">Describes the work for log messages, such as "store a snapshot".</param>
/// <param name="interval">The minimum time between two starts.</param>
/// <param name="onSuccess">Called after a successful run. If it is set, the pause applies only after a failure.</param>
internal sealed class ThrottledBackgroundJob(
    ObjectHostServices host, string objectName, string description, TimeSpan interval, Action? onSuccess = null)
{
    private readonly StartupGracePeriod _startupGrace = new(host.Node.Time);
    private volatile bool _isRunning;
    private long? _startedAt;
    private string? _lastFailureMessage;

    public bool IsRunning => _isRunning;

    public bool CanStart => !IsRunning && (_startedAt is not { } startedAt || host.Node.Time.GetElapsedTime(startedAt) >= interval);

    /// <summary>Starts the work. A failure is logged, and the caller restarts the work if it is still due.</summary>
    public void Start(Func<Task> work)
    {
        (_startedAt, _isRunning) = (host.Node.Time.GetTimestamp(), true);
        _ = RunAsync(work);
    }

    private async Task RunAsync(Func<Task> work)
    {
        TraceSuppressor.Suppress();
        try
        {
            await work().InPlace();
            (_lastFailureMessage, _startedAt) = (null, onSuccess is null ? _startedAt : null);
            _isRunning = false;
            onSuccess?.Invoke();
        }
        catch (Exception failure)
        {
            // Do not log warnings and faults here. They were logged where they occurred.
            bool isAlreadyLogged = failure is InvalidOperationException or RaftKvException { Error: RaftKvError.Stopped or RaftKvError.Faulted };
            bool isExcused = _startupGrace.Excuses(failure);
            if (!isAlreadyLogged && !isExcused && failure.Message != _lastFailureMessage)
                ObjectLogMessages.UpkeepFailed(host.Logger, objectName, description, failure.Message);
            _lastFailureMessage = isExcused ? null : failure.Message;
            _isRunning = false;
        }
    }
}
