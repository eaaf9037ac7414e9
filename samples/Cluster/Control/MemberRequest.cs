using RaftKv.Operations;

namespace RaftKv.Samples.Cluster.Control;

/// <summary>What is to be of a member; the word is that of the command line.</summary>
internal sealed record MemberRequest(string Change, long Node, string? Address = null, long? Replaced = null)
{
    /// <summary>The same as the store takes it, which checks it; null for a word that is no change.</summary>
    public MembershipOrder? ToOrder() => Change is "add" or "remove" or "replace" or "move" or "promote" or "demote"
        ? new() { Action = Enum.Parse<MembershipAction>(Change, ignoreCase: true), Member = Node, Address = Address, Replaced = Replaced ?? 0 }
        : null;
}
