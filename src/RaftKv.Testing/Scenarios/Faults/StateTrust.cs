using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>
/// Tracks whether a member's response can be trusted. It cannot be trusted if the member's state was silently corrupted during the call. A member
/// that knows that its state has diverged must not respond at all.
/// </summary>
internal sealed class StateTrust
{
    private readonly FaultAtlas _atlas;
    private readonly SimulatedNode _node;
    private readonly long _divergenceChanges;
    private readonly long _boot;
    private readonly bool _isIsolated;
    private readonly bool _wasCorrectAtStart;

    /// <summary>Starts tracking at the beginning of a call to a member.</summary>
    public StateTrust(FaultAtlas atlas, SimulatedNode node)
    {
        (_atlas, _node, _divergenceChanges, _boot, _isIsolated) = (atlas, node, atlas.DivergenceChanges(node.Id), node.BootNumber, node.IsIsolated);
        _wasCorrectAtStart = !atlas.IsDiverged(node.Id);
    }

    /// <summary>Whether the member's state has been correct throughout the call.</summary>
    public bool IsTrusted => _wasCorrectAtStart && _atlas.DivergenceChanges(_node.Id) == _divergenceChanges;

    /// <summary>Call this when the member has responded.</summary>
    /// <exception cref="SimulationException">The member knew throughout the call that its state had diverged.</exception>
    public void OnResponse()
    {
        if (_isIsolated && _node.IsIsolated && _node.BootNumber == _boot)
            throw new SimulationException($"Member {_node.Id} served a request after it learned that its state differs from the majority's.");
    }
}
