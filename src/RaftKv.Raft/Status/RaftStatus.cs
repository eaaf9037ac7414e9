using RaftKv.Raft.Membership;

namespace RaftKv.Raft;

/// <summary>A member's state at one moment.</summary>
public sealed class RaftStatus
{
    /// <summary>This member.</summary>
    public required NodeId Self { get; init; }

    /// <summary>The member's role.</summary>
    public required Role Role { get; init; }

    /// <summary>Its term.</summary>
    public required Term Term { get; init; }

    /// <summary>The member that it voted for in this term, or <see cref="NodeId.None"/>.</summary>
    public required NodeId VotedFor { get; init; }

    /// <summary>The current leader, or <see cref="NodeId.None"/>.</summary>
    public required NodeId Leader { get; init; }

    /// <summary>The last entry known to be committed.</summary>
    public required LogIndex Commit { get; init; }

    /// <summary>The last entry reported applied.</summary>
    public required LogIndex Applied { get; init; }

    /// <summary>The last entry of its log.</summary>
    public required LogPosition Last { get; init; }

    /// <summary>The last entry of its log that is durable.</summary>
    public required LogIndex Durable { get; init; }

    /// <summary>The position before the first entry of its log.</summary>
    public required LogPosition Base { get; init; }

    /// <summary>The configuration in effect.</summary>
    public required Configuration Configuration { get; init; }

    /// <summary>The index of the configuration's entry. The configuration is committed once <see cref="Commit"/> reaches it.</summary>
    public required LogIndex ConfigurationIndex { get; init; }

    /// <summary>The formats that this member's build supports.</summary>
    public required LogFormatRange Formats { get; init; }

    /// <summary>A leader's view of each other member, ascending by member; empty elsewhere.</summary>
    public required IReadOnlyList<PeerStatus> Peers { get; init; }

    /// <summary>Entry bytes in a leader's log that are not committed.</summary>
    public required long UncommittedBytes { get; init; }

    /// <summary>
    /// On the leader of a group with a witness, whether only one voter stores the newest writes, because the other data voters are down or still
    /// catching up. If that voter fails, the group is unavailable until it returns. Always false on other members.
    /// </summary>
    public bool WritesHaveOneCopy { get; init; }

    /// <summary>Messages refused since the start.</summary>
    public required long RefusedMessages { get; init; }

    /// <summary>Whether the group is idle and quiesced, so that it sends no heartbeats and holds no elections.</summary>
    public required bool IsQuiesced { get; init; }

    /// <summary>The broken invariant, or null while the core works.</summary>
    public required string? Fault { get; init; }

    /// <summary>The highest index that this member, as the leader of this term, has allowed a follower to commit.</summary>
    internal LogIndex Reported { get; init; }
}
