using RaftKv.Node.Driver;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>
/// Tracks a member after startup until it has applied all entries that were known to be committed. For a sole voter, that is the whole log. Only the
/// loop updates it.
/// </summary>
internal sealed class Recovery
{
    private readonly TaskCompletionSource _over = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private LogIndex? _target;

    /// <summary>Also completes if the member stops, or first needs other members for a repair or rebuild.</summary>
    public Task Over => _over.Task;

    public void Follow(NodeDriver driver)
    {
        if (_over.Task.IsCompleted)
            return;
        _target ??= Target(driver.Status);
        if (driver.Applied >= _target || driver.StopReason is not null || driver.IsRepairing || driver.IsRebuilding)
            _over.TrySetResult();
    }

    private static LogIndex Target(RaftStatus start) =>
        start.Configuration.Voters is [var voter] && voter == start.Self && !start.Configuration.IsJoint ? start.Last.Index : start.Commit;
}
