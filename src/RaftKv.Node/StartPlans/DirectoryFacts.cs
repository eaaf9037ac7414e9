namespace RaftKv.Node.Start;

/// <summary>How a directory's identity compares with the settings.</summary>
internal enum IdentityCondition
{
    Missing,
    Matches,
    Unreadable,
    OtherCluster,
    OtherMember,
}

/// <summary>Whose a data directory is, and which operation was interrupted in it.</summary>
/// <param name="HasServerData">It has the files of <c>raftkv serve</c> or etcd, and no identity.</param>
/// <param name="HasLocalStore">It has the file <c>local-store</c>.</param>
/// <param name="HasUnfinishedRestore">It has the file <c>founding</c>, and no identity.</param>
/// <param name="Identity">The content of <c>identity.next</c>, or else of <c>identity</c>.</param>
/// <param name="HasUnfinishedForce">It has the file <c>identity.next</c>.</param>
/// <param name="CannotRaiseRevision">It has a file <c>raise-G</c>, but the starting program knows no key-value store.</param>
/// <param name="HasUnreadableBinding">It has the file <c>binding</c>, which is damaged.</param>
/// <param name="UsesDiscovery">The settings have <c>Peers</c> or <c>PeerSource</c>.</param>
internal sealed record DirectoryFacts(
    bool HasServerData = false, bool HasLocalStore = false, bool HasUnfinishedRestore = false, IdentityCondition Identity = default,
    bool HasUnfinishedForce = false, bool CannotRaiseRevision = false, bool HasUnreadableBinding = false, bool UsesDiscovery = false)
{
    /// <summary>Whether it has only an identity, or only a member's state, and nothing of the log.</summary>
    public bool IsPartial { get; init; }

    /// <summary>Why the identity is unreadable.</summary>
    public Exception? ReadError { get; init; }

    /// <summary>Why the binding is unreadable.</summary>
    public Exception? BindingError { get; init; }
}
