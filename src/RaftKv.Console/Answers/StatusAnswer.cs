using System.Globalization;
using RaftKv.Diagnostics;

namespace RaftKv.WebConsole.Answers;

/// <summary>The cluster, as the member that was asked knows it.</summary>
internal sealed class StatusAnswer
{
    public required string Cluster { get; init; }

    public required long Member { get; init; }

    public required long? Leader { get; init; }

    public required long Term { get; init; }

    public required long Revision { get; init; }

    public required long CompactedRevision { get; init; }

    /// <summary>Why the member takes no requests; null while it does.</summary>
    public required string? Fault { get; init; }

    /// <summary>How many more voters may fail; null while no leader has said.</summary>
    public required int? FailuresTolerated { get; init; }

    /// <summary>What is amiss in the cluster and what is being done about it, or why this member is not ready; null when all is well.</summary>
    public required string? Activity { get; init; }

    /// <summary>Whether the user may change something.</summary>
    public required bool MayWrite { get; init; }

    public required IReadOnlyList<MemberAnswer> Members { get; init; }

    public required IReadOnlyList<string> Alarms { get; init; }

    /// <summary>What <c>raftkv doctor</c> would say, but for hashes.</summary>
    public required IReadOnlyList<Finding> Findings { get; init; }

    /// <summary>Null where no backups are set up.</summary>
    public required BackupFacts? Backup { get; init; }

    /// <summary>This member's figures of the last minutes, the oldest first.</summary>
    public required IReadOnlyList<SampleAnswer> Samples { get; init; }

    /// <summary>What has happened, the newest first.</summary>
    public required IReadOnlyList<EventAnswer> Events { get; init; }
}

/// <summary>One member.</summary>
internal sealed class MemberAnswer
{
    public required long Id { get; init; }

    /// <summary>What operators call it.</summary>
    public required string Name { get; init; }

    /// <summary>Its number as text, for the page: a browser rounds the large ones.</summary>
    public string Number => Id.ToString(CultureInfo.InvariantCulture);

    /// <summary>Whether it is the member that was asked.</summary>
    public required bool IsSelf { get; init; }

    /// <summary>Whether leadership can be handed to it now.</summary>
    public required bool MayLead { get; init; }

    public required string? Host { get; init; }

    public required string Role { get; init; }

    public required string? Address { get; init; }

    /// <summary>Whether it answers the leader; null when that is not known.</summary>
    public required bool? IsActive { get; init; }

    /// <summary>Entries of the log that it lacks; null when that is not known.</summary>
    public required long? Lag { get; init; }

    public required long? StoreBytes { get; init; }

    public required long? StoreBytesUsed { get; init; }

    /// <summary>All files of its directories, the log among them.</summary>
    public required long? DirectoryBytes { get; init; }

    /// <summary>What is left on their disk.</summary>
    public required long? FreeBytes { get; init; }

    /// <summary>The median of its last flushes.</summary>
    public required double? FlushMilliseconds { get; init; }

    public required long? MemoryBytes { get; init; }
}

/// <summary>Something that has happened.</summary>
internal sealed record EventAnswer(DateTimeOffset Time, string Text, bool IsTrouble);

/// <summary>One point of the charts. Durations are the 99th percentile since the point before, and null where there were none.</summary>
/// <param name="Time">Milliseconds since 1970.</param>
/// <param name="Rate">The cluster's revisions per second.</param>
/// <param name="WriteMilliseconds">Of the writes that were sent to this member.</param>
/// <param name="FlushMilliseconds">Of its log.</param>
/// <param name="StoreBytes">What is in use of its store.</param>
internal sealed record SampleAnswer(long Time, double Rate, double? WriteMilliseconds, double? FlushMilliseconds, long StoreBytes);
