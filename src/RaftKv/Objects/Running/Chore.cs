namespace RaftKv.Objects;

/// <summary>Background work of a replica that runs once at a time, with a pause between starts. For one thread at a time.</summary>
/// <param name="host">The store.</param>
/// <param name="name">The object's name.</param>
/// <param name="action">What the work does, for the log: "store a snapshot".</param>
/// <param name="pause">The least time between two starts.</param>
/// <param name="succeeded">If given, it is called when the work has succeeded, and only a failure is followed by the pause.</param>
internal sealed class Chore(ObjectHost host, string name, string action, TimeSpan pause, Action? succeeded = null)
{
    private volatile bool _isRunning;
    private long? _startedAt;
    private string? _lastFailure;

    public bool IsRunning => _isRunning;

    public bool IsReady => !IsRunning && (_startedAt is not { } started || host.Node.Time.GetElapsedTime(started) >= pause);

    /// <summary>Starts the work. Its failure is logged, and the caller starts it again when it is still due.</summary>
    public void Start(Func<Task> work)
    {
        (_startedAt, _isRunning) = (host.Node.Time.GetTimestamp(), true);
        _ = RunAsync(work);
    }

    private async Task RunAsync(Func<Task> work)
    {
        try
        {
            await work().InPlace();
            (_lastFailure, _startedAt) = (null, succeeded is null ? _startedAt : null);
            _isRunning = false;
            succeeded?.Invoke();
        }
        catch (Exception failure)
        {
            // Warnings and faults are logged where they arise.
            bool isKnown = failure is InvalidOperationException or RaftKvException { Error: RaftKvError.Stopped or RaftKvError.Faulted };
            if (!isKnown && failure.Message != _lastFailure)
                ObjectLog.UpkeepFailed(host.Logger, name, action, failure.Message);
            _lastFailure = failure.Message;
            _isRunning = false;
        }
    }
}
