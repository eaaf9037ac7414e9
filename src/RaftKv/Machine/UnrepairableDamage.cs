using RaftKv.Node;
using RaftKv.Node.Driver.Attestation;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>Damage in the store of the only voter with data. No rebuild will end it, so work that it blocks must fail instead of waiting.</summary>
internal static class UnrepairableDamage
{
    /// <summary>Describes the damage and its remedy. Returns null if no damage is known, or if the member can be rebuilt.</summary>
    public static string? Describe(IRaftNode node, MvccStore store) =>
        store.CorruptionError is { } damage
        && !StateDivergenceDetector.HasOtherVoterWithData(node.Status.Raft.Configuration, node.Status.NodeId)
            ? $"The store is damaged: {damage.Message}. {NodeErrorFactory.OnlyCopyAdvice}."
            : null;
}
