namespace RaftKv.Diagnostics;

/// <summary>What a member says of itself. Between releases a missing field keeps its default, and an unknown one is skipped.</summary>
internal sealed class MemberFacts
{
    public long Id { get; set; }

    /// <summary>The name of its machine or pod.</summary>
    public string Host { get; set; } = "";

    public int Process { get; set; }

    /// <summary>Its clock, by which its certificates are judged.</summary>
    public DateTimeOffset Time { get; set; }

    public long Term { get; set; }

    public long? Leader { get; set; }

    /// <summary>The term of the last entry of its log.</summary>
    public long LastTerm { get; set; }

    public long LastIndex { get; set; }

    public long Committed { get; set; }

    public long Applied { get; set; }

    public long Revision { get; set; }

    public long CompactedRevision { get; set; }

    public long StoreBytes { get; set; }

    public long StoreBytesUsed { get; set; }

    /// <summary>The size from which on puts are refused; 0 for none.</summary>
    public long QuotaBytes { get; set; }

    /// <summary>All files of its data and log directories; null where the application keeps them elsewhere.</summary>
    public long? DirectoryBytes { get; set; }

    /// <summary>What is free on the fuller one of their disks.</summary>
    public long? FreeBytes { get; set; }

    public bool IsShortOfSpace { get; set; }

    /// <summary>How many flushes <see cref="FlushMilliseconds"/> is the median of.</summary>
    public int Flushes { get; set; }

    public double FlushMilliseconds { get; set; }

    /// <summary>What the whole process takes.</summary>
    public long MemoryBytes { get; set; }

    /// <summary>Why it takes no requests.</summary>
    public string? Fault { get; set; }

    public bool IsRebuilding { get; set; }

    public bool IsRepairing { get; set; }

    /// <summary>The report about a second cluster of this name.</summary>
    public string? Conflict { get; set; }

    public string? HistoryWarning { get; set; }

    /// <summary>How many are to vote where membership is automatic; 0 where it is changed by hand.</summary>
    public int VotersWanted { get; set; }

    public HealthFacts? Health { get; set; }

    /// <summary>From a leader: how far the logs of the members reach.</summary>
    public IReadOnlyList<PeerFacts> Peers { get; set; } = [];

    public IReadOnlyList<AlarmFacts> Alarms { get; set; } = [];

    public IReadOnlyList<CertificateFacts> Certificates { get; set; } = [];

    /// <summary>Why its certificates could not be read.</summary>
    public string? CertificateFailure { get; set; }

    /// <summary>Null where it takes no backups.</summary>
    public BackupFacts? Backup { get; set; }

    /// <summary>Leases of the locks, elections and semaphores that its process holds or waits for.</summary>
    public IReadOnlyList<long> Leases { get; set; } = [];

    /// <summary>Its replicas of objects, those with a problem first. The list is cut to fit a datagram.</summary>
    public IReadOnlyList<ObjectFacts> Objects { get; set; } = [];

    /// <summary>How many replicas of objects it has.</summary>
    public int ObjectCount { get; set; }

    public HashFacts? Hash { get; set; }

    /// <summary>The damage that it met while it made the hash.</summary>
    public string? Damage { get; set; }
}

/// <summary>How a cluster is, by its leader's word.</summary>
internal sealed record HealthFacts(int FailuresTolerated, IReadOnlyList<long> Absent, string Activity);

/// <summary>The last entry that is durable on a member, and how many more the leader has.</summary>
internal sealed record PeerFacts(long Id, long Match, long Lag);

/// <summary>An alarm that is on: <c>NoSpace</c> or <c>Corrupt</c>.</summary>
internal sealed record AlarmFacts(string Kind, bool EndsByItself);

/// <summary>A certificate that a member depends on.</summary>
internal sealed record CertificateFacts(string Purpose, string Subject, DateTimeOffset NotBefore, DateTimeOffset NotAfter);

/// <summary>A fingerprint of the history between two revisions.</summary>
internal sealed record HashFacts(long CompactedRevision, long Revision, uint Value);

/// <summary>Backups that take themselves.</summary>
/// <param name="IsOverdue">Whether the last good one is older than the settings allow.</param>
/// <param name="AgeSeconds">How old the last good one is; null without any.</param>
/// <param name="Revision">What it reaches.</param>
/// <param name="Failure">Why the last attempt failed, if it did.</param>
internal sealed record BackupFacts(bool IsOverdue, double? AgeSeconds = null, long? Revision = null, string? Failure = null);
