using RaftKv.Backups;

namespace RaftKv.Testing.Backups;

/// <summary>A file in the simulated target, with the true facts about it. Its name may be wrong, for example because of a wrong clock.</summary>
internal sealed class SimulatedBackupFile
{
    /// <summary>Null for a file that holds no state.</summary>
    public required BackupFileName? Name { get; init; }

    /// <summary>The history of the cluster that wrote it.</summary>
    public required ExpectedStateLedger Ledger { get; init; }

    /// <summary>The last log entry that its writer had applied.</summary>
    public required long WriterAppliedIndex { get; init; }

    /// <summary>The true time at which the upload began.</summary>
    public required DateTimeOffset UploadStartTime { get; init; }

    public required bool WasWriterClockCorrect { get; init; }

    /// <summary>The process and the term in which it was written.</summary>
    public required (object Process, long Term) Writer { get; init; }

    /// <summary>The true time at which a member deleted it.</summary>
    public DateTimeOffset? DeletedAt { get; set; }

    /// <summary>Whether a member has tried to delete it. The files that this file depends on may then be gone.</summary>
    public bool WasDeletionAttempted { get; set; }

    /// <summary>Whether the target refuses to delete it.</summary>
    public bool IsUndeletable { get; set; }

    /// <summary>Whether it is listed but cannot be opened.</summary>
    public bool IsArchived { get; set; }

    public bool IsGarbled { get; set; }

    public byte[] Bytes { get; set; } = [];
}
