namespace RaftKv.Diagnostics;

/// <summary>
/// The diagnostic data that a member reports about itself. For compatibility between releases, missing fields keep their defaults and unknown fields
/// are ignored.
/// </summary>
internal sealed class MemberFacts
{
    public long Id { get; set; }

    /// <summary>The name of the member's machine or pod.</summary>
    public string Host { get; set; } = "";

    public string? Zone { get; set; }

    public int Process { get; set; }

    /// <summary>The member's current time, against which certificate expiry is checked.</summary>
    public DateTimeOffset Time { get; set; }

    public long Term { get; set; }

    public long? Leader { get; set; }

    /// <summary>The term of the member's last log entry.</summary>
    public long LastTerm { get; set; }

    public long LastIndex { get; set; }

    public long Committed { get; set; }

    public long Applied { get; set; }

    public long Revision { get; set; }

    public long CompactedRevision { get; set; }

    public long StoreBytes { get; set; }

    public long StoreBytesUsed { get; set; }

    /// <summary>The size at which puts are rejected, or 0 for no quota.</summary>
    public long QuotaBytes { get; set; }

    /// <summary>The total size of the data and log directories. Null with custom storage.</summary>
    public long? DirectoryBytes { get; set; }

    /// <summary>The free space on the disk of the data or log directory, whichever is less.</summary>
    public long? FreeBytes { get; set; }

    /// <summary>The file system of the data or log directory, if preallocation may reserve no space on it.</summary>
    public string? CopyOnWriteFileSystem { get; set; }

    public bool IsShortOfSpace { get; set; }

    /// <summary>The number of flushes in the sample whose median is <see cref="FlushMilliseconds"/>.</summary>
    public int Flushes { get; set; }

    public double FlushMilliseconds { get; set; }

    /// <summary>The working set of the whole process.</summary>
    public long MemoryBytes { get; set; }

    /// <summary>Why the member accepts no requests, or null if it is running.</summary>
    public string? Fault { get; set; }

    public bool IsWitness { get; set; }

    /// <summary>Whether the member is a witness that has erased all data it has received. Null if its release keeps that data.</summary>
    public bool? IsWitnessErased { get; set; }

    /// <summary>Describes old data that the member's log cannot erase, or null.</summary>
    public string? UnerasableData { get; set; }

    public bool IsRebuilding { get; set; }

    public bool IsRepairing { get; set; }

    /// <summary>Describes a conflict, such as a second cluster with the same name. Null if there is none.</summary>
    public string? Conflict { get; set; }

    public string? HistoryWarning { get; set; }

    /// <summary>The target number of voters with automatic membership, or 0 with manual membership.</summary>
    public int VotersWanted { get; set; }

    public HealthFacts? Health { get; set; }

    /// <summary>The replication progress of each member. Only the leader reports it.</summary>
    public IReadOnlyList<PeerFacts> Peers { get; set; } = [];

    public IReadOnlyList<AlarmFacts> Alarms { get; set; } = [];

    public IReadOnlyList<CertificateFacts> Certificates { get; set; } = [];

    /// <summary>Why the member's certificates could not be read.</summary>
    public string? CertificateFailure { get; set; }

    /// <summary>Null if backups are not configured.</summary>
    public BackupFacts? Backup { get; set; }

    /// <summary>The leases of the locks, elections and semaphores that the member's process holds or waits for.</summary>
    public IReadOnlyList<long> Leases { get; set; } = [];

    /// <summary>In the response to a question about leases, those of them that the member's process uses. Otherwise null.</summary>
    public IReadOnlyList<LeaseUse>? LeaseUses { get; set; }

    /// <summary>The member's replicas of replicated objects, those with a problem first. The list is truncated to fit a datagram.</summary>
    public IReadOnlyList<ObjectFacts> Objects { get; set; } = [];

    /// <summary>The total number of object replicas, including those omitted from the list.</summary>
    public int ObjectCount { get; set; }

    /// <summary>Null unless the member's application refuses live settings.</summary>
    public RefusedSettingFacts? RefusedSettings { get; set; }

    public HashFacts? Hash { get; set; }

    /// <summary>A counter that grows while the member computes a hash.</summary>
    public long HashProgress { get; set; }

    /// <summary>The damage that the member cannot repair, or the storage error that occurred while hashing, if any.</summary>
    public string? Damage { get; set; }

    /// <summary>Whether the store is damaged, and no other voter has the data.</summary>
    public bool IsDamageUnrepairable { get; set; }

    /// <summary>Returns a copy with only the member's ID, its clock and its position in the log.</summary>
    public MemberFacts ToLogPosition() =>
        new() { Id = Id, Time = Time, Term = Term, LastTerm = LastTerm, LastIndex = LastIndex, Committed = Committed, Applied = Applied };
}

/// <summary>The cluster's health, as assessed by the leader.</summary>
internal sealed record HealthFacts(int FailuresTolerated, IReadOnlyList<long> Absent, string Activity);

/// <summary>A member's last durable log entry, and how many entries it lags behind the leader.</summary>
internal sealed record PeerFacts(long Id, long Match, long Lag);

/// <summary>An active alarm: <c>NoSpace</c> or <c>Corrupt</c>.</summary>
internal sealed record AlarmFacts(string Kind, bool EndsByItself);

/// <summary>A certificate that a member depends on.</summary>
internal sealed record CertificateFacts(string Purpose, string Subject, DateTimeOffset NotBefore, DateTimeOffset NotAfter);

/// <summary>The number of refused live settings, and the keys of the first few.</summary>
internal sealed record RefusedSettingFacts(int Count, IReadOnlyList<string> Keys);

/// <summary>A fingerprint of the history between two revisions.</summary>
internal sealed record HashFacts(long CompactedRevision, long Revision, uint Value);

/// <summary>The status of automatic backups.</summary>
/// <param name="IsOverdue">Whether the last good backup is older than the settings allow.</param>
/// <param name="AgeSeconds">The age of the last good backup, or null if there is none.</param>
/// <param name="Revision">The latest revision in that backup.</param>
/// <param name="Failure">Why the last attempt failed, if it did.</param>
internal sealed record BackupFacts(bool IsOverdue, double? AgeSeconds = null, long? Revision = null, string? Failure = null);
