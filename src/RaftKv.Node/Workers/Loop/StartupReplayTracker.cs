using RaftKv.Node.Driver;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>
/// Tracks a member after startup until it has applied all entries that were known to be committed. For a sole voter, that is the whole log. Only the
/// loop updates it.
/// </summary>
internal sealed class StartupReplayTracker
{
    private readonly TaskCompletionSource _completion = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private LogIndex? _targetIndex;

    /// <summary>Also completes if the member stops, or first needs other members for a repair or rebuild.</summary>
    public Task Completion => _completion.Task;

    /// <summary>Returns whether <see cref="Completion"/> has completed.</summary>
    public bool Update(NodeDriver driver)
    {
        _targetIndex ??= GetTargetIndex(driver.Status);
        if (driver.Applied >= _targetIndex || driver.StopReason is not null || driver.IsRepairing || driver.IsRebuilding)
            Complete();
        return _completion.Task.IsCompleted;
    }

    public void Complete() => _completion.TrySetResult();

    private static LogIndex GetTargetIndex(RaftStatus initialStatus) =>
        initialStatus.Configuration.Voters is [var voter] && voter == initialStatus.Self && !initialStatus.Configuration.IsJoint
            ? initialStatus.Last.Index
            : initialStatus.Commit;
}
