using System.Globalization;
using RaftKv.Diagnostics;

namespace RaftKv.WebConsole.Responses;

/// <summary>The cluster's status, as this member sees it.</summary>
internal sealed class ClusterStatusResponse
{
    public required string Cluster { get; init; }

    public required long Member { get; init; }

    public required long? Leader { get; init; }

    public required long Term { get; init; }

    public required long Revision { get; init; }

    public required long CompactedRevision { get; init; }

    /// <summary>Why the member accepts no requests, or null if it does.</summary>
    public required string? Fault { get; init; }

    /// <summary>The cluster's fault tolerance, or null until a leader has reported it.</summary>
    public required int? FailuresTolerated { get; init; }

    /// <summary>The cluster's problem and what is being done about it, or why this member is not ready. Null if there is no problem.</summary>
    public required string? Activity { get; init; }

    /// <summary>Whether the user may make changes.</summary>
    public required bool MayWrite { get; init; }

    public required FreshnessDto Freshness { get; init; }

    public required IReadOnlyList<MemberDto> Members { get; init; }

    public required IReadOnlyList<string> Alarms { get; init; }

    /// <summary>The findings of <c>raftkv doctor</c>, without the hash comparison.</summary>
    public required IReadOnlyList<Finding> Findings { get; init; }

    /// <summary>The backup status, or null if backups are not configured.</summary>
    public required BackupFacts? Backup { get; init; }

    /// <summary>This member's chart samples of the last few minutes, oldest first.</summary>
    public required IReadOnlyList<ChartSampleDto> Samples { get; init; }

    /// <summary>The recent events, newest first.</summary>
    public required IReadOnlyList<ClusterEventDto> Events { get; init; }
}

/// <summary>Whether this member's copy of the store is current.</summary>
/// <param name="AgeSeconds">The time since the copy was last confirmed to be current, or null if it never was.</param>
/// <param name="StaleReason">Why the copy counts as stale, or null if it is current.</param>
internal sealed record FreshnessDto(double? AgeSeconds, string? StaleReason);

/// <summary>One member.</summary>
internal sealed class MemberDto
{
    public required long Id { get; init; }

    /// <summary>The member's display name.</summary>
    public required string Name { get; init; }

    /// <summary>The ID as text, because JavaScript rounds large numbers.</summary>
    public string Number => Id.ToString(CultureInfo.InvariantCulture);

    /// <summary>Whether this is the member that serves the console.</summary>
    public required bool IsSelf { get; init; }

    /// <summary>Whether leadership can be transferred to the member now.</summary>
    public required bool MayLead { get; init; }

    public required string? Host { get; init; }

    public required string? Zone { get; init; }

    public required string Role { get; init; }

    public required string? Address { get; init; }

    /// <summary>Whether the member is reachable, or null if that is unknown.</summary>
    public required bool? IsActive { get; init; }

    /// <summary>The number of log entries by which the member trails the leader, or null if that is unknown.</summary>
    public required long? Lag { get; init; }

    public required long? StoreBytes { get; init; }

    public required long? StoreBytesUsed { get; init; }

    /// <summary>The total size of the member's files, including its log.</summary>
    public required long? DirectoryBytes { get; init; }

    /// <summary>The free space on the member's disk.</summary>
    public required long? FreeBytes { get; init; }

    /// <summary>The median duration of the member's recent flushes.</summary>
    public required double? FlushMilliseconds { get; init; }

    public required long? MemoryBytes { get; init; }
}

/// <summary>An entry in the event list.</summary>
internal sealed record ClusterEventDto(DateTimeOffset Time, string Text, bool IsTrouble);

/// <summary>One point of the charts. Durations are the 99th percentile since the previous point, or null if nothing was measured.</summary>
/// <param name="Time">Milliseconds since 1970.</param>
/// <param name="Rate">The cluster's revisions per second.</param>
/// <param name="WriteMilliseconds">The latency of the writes that were sent to this member.</param>
/// <param name="FlushMilliseconds">The latency of this member's log flushes.</param>
/// <param name="StoreBytes">The number of bytes in use in this member's store.</param>
internal sealed record ChartSampleDto(long Time, double Rate, double? WriteMilliseconds, double? FlushMilliseconds, long StoreBytes);
