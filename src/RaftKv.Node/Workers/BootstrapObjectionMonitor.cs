using RaftKv.Node.Threads;

namespace RaftKv.Node.Workers;

/// <summary>Keeps an empty member's objection to bootstrapping up to date, without blocking the member while it looks for its cluster.</summary>
/// <remarks>Only a query starts a check, so the checks end once the member has a cluster. Thread-safe.</remarks>
internal sealed class BootstrapObjectionMonitor(Func<string?>? findObjection, Scheduler scheduler)
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private string? _objection = findObjection is null ? null : "it is still checking whether the cluster has existed before";
    private bool _isChecking;
    private long? _checkedAt;

    /// <summary>Returns the latest objection, or null once a check has found none.</summary>
    public string? GetObjection()
    {
        bool isCheckDue;
        lock (_lock)
        {
            isCheckDue = _objection is not null && !_isChecking && (_checkedAt is not { } time || scheduler.GetElapsedTime(time) >= CheckInterval);
            _isChecking |= isCheckDue;
        }
        if (isCheckDue)
            _ = scheduler.RunAsync(Check);
        lock (_lock)
            return _objection;
    }

    private Task Check()
    {
        string? objection;
        try
        {
            objection = findObjection!();
        }
        catch (IOException failure)
        {
            objection = $"it cannot check whether the cluster has existed before: {failure.Message.TrimEnd('.')}";
        }
        lock (_lock)
            (_objection, _isChecking, _checkedAt) = (objection, false, scheduler.GetTimestamp());
        return Task.CompletedTask;
    }
}
