namespace RaftKv.Raft.Tests.Searches;

/// <summary>A trace command or a message for one member. A search has one instance for each input, so inputs are compared by reference.</summary>
/// <param name="member">The member.</param>
internal sealed class Input(NodeId member)
{
    /// <summary>The member's position in the group.</summary>
    public int Member { get; } = (int)member.Value - 1;

    /// <summary>The command, or null for a message.</summary>
    public string? Command { get; init; }

    /// <summary>The fingerprint of the message.</summary>
    public UInt128 Message { get; init; }

    /// <summary>Whether the message goes to <see cref="RaftCore.RespondWhileInstalling"/>.</summary>
    public bool IsDuringInstallation { get; init; }

    /// <summary>For a heartbeat, the same message during an installation.</summary>
    public Input? DuringInstallation { get; init; }

    public bool IsRead => Command?.StartsWith("read ", StringComparison.Ordinal) == true;
}
