using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Opens a snapshot of the group that another member requests.</summary>
internal sealed class HostSnapshots(Executor threads, Func<GroupId, IHostedGroup?> find) : ISnapshotSource
{
    // Opening waits for the batch that is being applied, and for the loop.
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(10);

    public Task<ISnapshotReader?> OpenAsync(GroupId group, LogPosition atLeast) =>
        find(group) is { } found ? threads.RunAsync(() => found.OpenSnapshotAsync(atLeast)) : Task.FromResult<ISnapshotReader?>(null);

    public ISnapshotReader? Open(GroupId group, LogPosition atLeast)
    {
        Task<ISnapshotReader?> opening = OpenAsync(group, atLeast);
        if (!opening.Wait(Patience))
        {
            _ = opening.ContinueWith(
                static late => late.Result?.Dispose(), CancellationToken.None, TaskContinuationOptions.OnlyOnRanToCompletion,
                TaskScheduler.Default);
            throw new TimeoutException($"The state of group {group} could not be opened within {Patience}.");
        }
        return opening.Result;
    }
}
