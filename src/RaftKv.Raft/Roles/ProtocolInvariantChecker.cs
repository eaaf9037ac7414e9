using RaftKv.Raft.Log;

namespace RaftKv.Raft.Roles;

/// <summary>Checks all of a member's in-memory state (<see cref="RaftOptions.Audit"/>).</summary>
internal sealed class ProtocolInvariantChecker(Protocol protocol)
{
    private readonly LogInvariantChecker _logChecker = new();

    public void Run()
    {
        _logChecker.Run(protocol.Log, protocol.CommitIndex);
        Invariant.Check(protocol.CommitIndex <= protocol.Log.LastIndex && protocol.Log.LastPosition.Term <= protocol.Term);
        protocol.Configurations.CheckInvariants(protocol.Log);
        protocol.ApplyFlow.CheckInvariants(protocol.Log, protocol.CommitIndex);
        (protocol.Role as LeaderRole)?.Replicator.CheckInvariants();
    }
}
