using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Answers a group's questions about a shortage of disk space.</summary>
/// <param name="id">The group.</param>
/// <param name="host">The host, whose log all groups share.</param>
/// <param name="machineGuard">The guard of the state machine. Null unless that is an <see cref="ISpaceAwareMachine"/>.</param>
internal sealed class GroupDiskSpace(GroupId id, HostRuntime host, DiskSpaceGuardedMachine? machineGuard)
{
    /// <inheritdoc cref="Driver.IDriverHost.ShouldKeepLessLog"/>
    public bool ShouldKeepLessLog => host.Log.IsNearlyOutOfRoom || host.LogCompactor?.IsBlockedBy(id) == true;

    /// <inheritdoc cref="Driver.IDriverHost.IsLogOrStateOutOfRoom"/>
    public bool IsLogOrStateOutOfRoom => !host.Log.HasRoom || machineGuard is { LacksHeadroom: true };

    /// <summary>Whether only commands that free space are accepted. It is never true if the state machine cannot tell which those are.</summary>
    public bool RejectsGrowth => machineGuard is not null && (machineGuard.LacksHeadroom || !host.Log.HasRoom);

    /// <summary>Whether <see cref="RejectsGrowth"/>, or a log write waits for space. This is <see cref="DiskStatus.IsShortOfSpace"/>.</summary>
    public bool RejectsOrStallsWrites => RejectsGrowth || host.LogWriteWorker.IsDiskFull;

    /// <summary>Whether to reject a command because it needs disk space and little is left.</summary>
    public bool Rejects(ReadOnlyMemory<byte> command) => RejectsGrowth && !machineGuard!.FreesSpace(command);
}
