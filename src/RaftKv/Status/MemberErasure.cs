using RaftKv.Raft;

namespace RaftKv;

/// <summary>One member's progress in an erasure.</summary>
public sealed class MemberErasure
{
    /// <summary>The member's ID.</summary>
    public required NodeId NodeId { get; init; }

    /// <summary>The member's name for operators.</summary>
    public required string Name { get; init; }

    /// <summary>Whether the member has erased its files, apart from <see cref="Remainders"/>.</summary>
    public required bool IsDone { get; init; }

    /// <summary>Whether the member is unreachable. If it is not done, it finishes when it returns.</summary>
    public required bool IsAbsent { get; init; }

    /// <summary>Why the member's last attempt failed, such as a lack of disk space, or null. The member keeps trying.</summary>
    public required string? Failure { get; init; }

    /// <summary>Copies of old data that the member does not delete, such as the files for a rollback to etcd, each with its remedy.</summary>
    public required IReadOnlyList<string> Remainders { get; init; }

    /// <summary>Describes the progress in a sentence.</summary>
    public override string ToString() => this switch
    {
        { IsDone: true, Remainders.Count: 0 } => $"Member {Name} is done.",
        { IsDone: true } => $"Member {Name} is done, but old data remains in {string.Join(", and in ", Remainders)}.",
        { IsAbsent: true } => $"Member {Name} is absent, and finishes when it returns.",
        { Failure: not null } => $"Member {Name} has failed, and keeps trying: {Failure}",
        _ => $"Member {Name} is still erasing.",
    };
}
