using System.ComponentModel;

namespace RaftKv.EtcdFiles.Members;

/// <summary>A member of an etcd cluster.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record EtcdMemberInfo
{
    /// <summary>Its number.</summary>
    public required ulong Id { get; init; }

    /// <summary>Where the other members reach it.</summary>
    public IReadOnlyList<string> PeerUrls { get; init; } = [];

    /// <summary>Its name; empty until it has started once.</summary>
    public string Name { get; init; } = "";

    /// <summary>Where clients reach it; empty until it has started once.</summary>
    public IReadOnlyList<string> ClientUrls { get; init; } = [];

    /// <summary>Whether it has no vote.</summary>
    public bool IsLearner { get; init; }
}
