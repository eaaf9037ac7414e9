namespace RaftKv.EtcdFiles.Members;

/// <summary>A member of an etcd cluster.</summary>
internal sealed record EtcdMemberInfo
{
    /// <summary>The member's ID.</summary>
    public required ulong Id { get; init; }

    /// <summary>The URLs at which the other members reach this member.</summary>
    public IReadOnlyList<string> PeerUrls { get; init; } = [];

    /// <summary>The member's name. It is empty until the member has started.</summary>
    public string Name { get; init; } = "";

    /// <summary>The URLs at which clients reach this member. The list is empty until the member has started.</summary>
    public IReadOnlyList<string> ClientUrls { get; init; } = [];

    /// <summary>Whether the member is a learner, which does not vote.</summary>
    public bool IsLearner { get; init; }
}
