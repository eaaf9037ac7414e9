using System.Text.Json.Serialization;
using RaftKv.Node;
using RaftKv.Operations;
using RaftKv.Raft;

namespace RaftKv.Diagnostics;

/// <summary>A member as listed by <c>raftkv</c> and the console.</summary>
/// <param name="Id">The member's ID. For a server, the 64 bits of its etcd member ID.</param>
/// <param name="Name">The ID as shown to operators: decimal for an application, hexadecimal for a server.</param>
/// <param name="Votes">Whether it is part of the quorum.</param>
/// <param name="Address">The address at which other members reach it; null if none is recorded.</param>
internal sealed record ListedMember(long Id, string Name, bool Votes, string? Address = null)
{
    /// <summary>The member's kind. JSON stores only <see cref="Votes"/>, so a deserialized member is always a voter or a learner.</summary>
    [JsonIgnore]
    public MemberKind Kind { get; private init; } = Votes ? MemberKind.Voter : MemberKind.Learner;

    /// <summary>A server's <c>--name</c>. It is empty for an application, and for a server that has not started.</summary>
    [JsonIgnore]
    public string ServerName { get; private init; } = "";

    /// <summary>The zone that the member reports. Null if it has none, or was not asked.</summary>
    [JsonIgnore]
    public string? Zone { get; init; }

    [JsonIgnore]
    public string KindText => Kind switch
    {
        MemberKind.Voter => "voter",
        MemberKind.Learner => "learner",
        MemberKind.Joining => "joining",
        _ => "witness",
    };

    public static ListedMember FromEntry(MemberEntry entry, string name, string serverName = "") =>
        new(entry.Member, name, entry.Kind is MemberKind.Voter or MemberKind.Witness, entry.Address) { Kind = entry.Kind, ServerName = serverName };

    /// <summary>Leader, follower or candidate for a voter, and the kind for any other member, in lowercase.</summary>
    public string RoleText(Role role) =>
        role == Role.Leader ? "leader" : Kind != MemberKind.Voter ? KindText : role == Role.Follower ? "follower" : "candidate";

    public override string ToString() => string.IsNullOrEmpty(Address) ? Name : $"{Name} at {Address}";
}
