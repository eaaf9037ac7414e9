namespace RaftKv.Node.Driver.Inputs;

/// <summary>A request to change the group's membership. Only the leader accepts it.</summary>
/// <param name="change">The requested change.</param>
internal abstract class MembershipInput(MembershipChange change) : RequestInput
{
    /// <summary>The requested change.</summary>
    public MembershipChange Change { get; } = change;

    /// <summary>Whether an entry was appended for the request, so that the change may take effect even if the request fails.</summary>
    internal bool WasAppended { get; set; }

    /// <summary>Whether the change's witness has been a member without a vote.</summary>
    internal bool HasAwaitedWitness { get; set; }

    /// <summary>The tick at which the leader began to check which voters respond, and the commit index at that time. Null until then.</summary>
    internal (long Tick, Raft.LogIndex Commit)? QuorumCheckStart { get; set; }

    /// <summary>Called once, on the driver's thread, when the change is committed. Must not call back into the driver.</summary>
    protected internal abstract void Succeed();
}
