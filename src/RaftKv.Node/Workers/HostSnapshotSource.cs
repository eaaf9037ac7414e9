using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Opens a snapshot of the group that another member requests.</summary>
internal sealed class HostSnapshotSource(Executor threads, Func<GroupId, IHostedGroup?> findGroup) : ISnapshotSource
{
    public Task<ISnapshotReader?> OpenAsync(GroupId group, LogPosition atLeast) =>
        findGroup(group) is { } hostedGroup
            ? threads.RunAsync(() => hostedGroup.OpenSnapshotAsync(atLeast))
            : Task.FromResult<ISnapshotReader?>(null);

    public ISnapshotReader? Open(GroupId group, LogPosition atLeast) => OpenAsync(group, atLeast).GetAwaiter().GetResult();
}
