using RaftKv.Operations;

namespace RaftKv.Samples.Cluster.Control;

/// <summary>A membership change, named as on the command line.</summary>
internal sealed record MemberRequest(string Change, long Node, string? Address = null, long? Replaced = null)
{
    /// <summary>Converts the request to the store's type, which the store validates. Returns null for an unknown change.</summary>
    public MembershipOrder? ToOrder() => Change is "add" or "remove" or "replace" or "move" or "promote" or "demote"
        ? new() { Action = Enum.Parse<MembershipAction>(Change, ignoreCase: true), Member = Node, Address = Address, Replaced = Replaced ?? 0 }
        : null;
}
