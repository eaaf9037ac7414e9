using System.Globalization;

namespace RaftKv;

/// <summary>The progress of the cluster's last erasure (<see cref="KeyValueStore.EraseAsync"/>).</summary>
public sealed class ErasureStatus
{
    /// <summary>The erasure covers everything that was deleted or overwritten before this revision. It is 0 if there was no erasure.</summary>
    public required long Revision { get; init; }

    /// <summary>What the erasure waits for before it starts, or null once it has started. It starts automatically, even after a restart.</summary>
    public string? PendingReason { get; init; }

    /// <summary>
    /// The replicas that left the cluster automatically, and have not erased their files. Each is listed until it returns, or until you call
    /// <see cref="KeyValueStore.DismissFormerMembersAsync"/>.
    /// </summary>
    public IReadOnlyList<FormerMember> FormerMembers { get; init; } = [];

    /// <summary>The current members. A witness is listed only until it confirms that it has no data.</summary>
    public required IReadOnlyList<MemberErasure> Members { get; init; }

    /// <summary>
    /// The replicated objects that still store commands from before the erasure, because no replica stored a snapshot in time. Open them on a
    /// running member, and erase again. A long list is cut short.
    /// </summary>
    public required IReadOnlyList<string> Objects { get; init; }

    /// <summary>The state of the backups, or null if they are not configured.</summary>
    public required BackupErasure? Backup { get; init; }

    /// <summary>
    /// Whether no current or former member holds erased data and, with backups, a new full backup is saved. Older backups still hold that data.
    /// </summary>
    public bool IsComplete => Revision > 0 && Objects.Count == 0 && Backup is not { IsSaved: false }
        && PendingReason is null && FormerMembers.Count == 0 && !AreMembersChanging
        && Members.All(static member => member is { IsDone: true, Remainders.Count: 0 });

    /// <summary>Whether a member or the backup is making progress, so that waiting is worthwhile.</summary>
    internal bool IsRunning { get; init; }

    /// <summary>Whether the erasure has not started, because the backups fail.</summary>
    internal bool IsBlockedByBackup { get; init; }

    /// <summary>Whether a change of the members is not applied yet, so that a member may be missing from both lists.</summary>
    internal bool AreMembersChanging { get; init; }

    /// <summary>Describes the status, with one line for each member.</summary>
    public override string ToString()
    {
        if (Revision == 0)
            return "Nothing was erased yet.";
        if (PendingReason is not null)
            return string.Create(CultureInfo.InvariantCulture, $"The erasure before revision {Revision} is not complete.\n{PendingReason}");
        List<string> lines =
        [
            string.Create(CultureInfo.InvariantCulture, $"The erasure before revision {Revision} is {(IsComplete ? "" : "not ")}complete."),
            .. Members.Select(static member => member.ToString()),
            .. FormerMembers.Select(static member => member.ToString()),
        ];
        if (FormerMembers.Count > 0)
            lines.Add("Start the members that have left. Or destroy their files, and run raftkv erase --dismiss with their IDs or with 'all'.");
        if (AreMembersChanging)
            lines.Add("A change of the members is in progress.");
        if (Objects.Count > 0)
            lines.Add($"These objects keep old commands: {string.Join(", ", Objects)}. Open them on a running member, and erase again.");
        lines.Add(Backup?.ToString() ?? "Automatic backups are off. Backups that you have taken still hold the erased data.");
        return string.Join('\n', lines);
    }
}
