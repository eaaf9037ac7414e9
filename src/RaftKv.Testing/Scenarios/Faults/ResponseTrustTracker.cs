using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>
/// Tracks whether a member's response can be trusted. It cannot be trusted if the member's state was silently corrupted during the call. A member
/// that knows that its state has diverged must not respond at all.
/// </summary>
internal sealed class ResponseTrustTracker
{
    private readonly FaultTracker _faultTracker;
    private readonly SimulatedNode _node;
    private readonly long _divergenceChangesAtStart;
    private readonly long _bootNumberAtStart;
    private readonly bool _wasAwaitingRebuildAtStart;
    private readonly bool _wasCorrectAtStart;

    /// <summary>Starts tracking at the beginning of a call to a member.</summary>
    public ResponseTrustTracker(FaultTracker faultTracker, SimulatedNode node)
    {
        (_faultTracker, _node, _divergenceChangesAtStart, _bootNumberAtStart, _wasAwaitingRebuildAtStart) =
            (faultTracker, node, faultTracker.DivergenceChangeCount(node.Id), node.BootNumber, node.IsAwaitingRebuild);
        _wasCorrectAtStart = !faultTracker.IsDiverged(node.Id);
    }

    /// <summary>Whether the member's state has been correct throughout the call.</summary>
    public bool IsTrusted => _wasCorrectAtStart && _faultTracker.DivergenceChangeCount(_node.Id) == _divergenceChangesAtStart;

    /// <summary>Call this when the member has responded.</summary>
    /// <exception cref="SimulationException">The member knew throughout the call that its state had diverged.</exception>
    public void CheckMemberMayRespond()
    {
        if (_wasAwaitingRebuildAtStart && _node.IsAwaitingRebuild && _node.BootNumber == _bootNumberAtStart)
            throw new SimulationException($"Member {_node.Id} served a request after it learned that its state differs from the majority's.");
    }
}
