using RaftKv.Raft.Log;

namespace RaftKv.Raft.Roles;

/// <summary>Checks all of a member's in-memory state (<see cref="RaftOptions.Audit"/>).</summary>
internal sealed class ProtocolInvariantChecker(Protocol protocol)
{
    private readonly LogInvariantChecker _logChecker = new();

    public void Run()
    {
        _logChecker.Run(protocol.Log, protocol.Commit);
        Invariant.Check(protocol.Commit <= protocol.Log.LastIndex && protocol.Log.Last.Term <= protocol.Term);
        protocol.Configurations.Audit(protocol.Log);
        protocol.Applier.Audit(protocol.Log, protocol.Commit);
        (protocol.Role as LeaderRole)?.Replicator.Audit();
    }
}
