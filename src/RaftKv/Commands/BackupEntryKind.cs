namespace RaftKv.Commands;

/// <summary>The kind of a <see cref="BackupEntry"/>. The numbers are part of the stored format.</summary>
internal enum BackupEntryKind : byte
{
    /// <summary>A version of a key, or its deletion.</summary>
    KeyVersion = 1,

    /// <summary>Starts a complete list of leases, which replaces the previous one.</summary>
    LeaseTableStart = 2,

    /// <summary>A lease.</summary>
    Lease = 3,

    /// <summary>Starts a complete list of records, which replaces the previous one.</summary>
    RecordTableStart = 4,

    /// <summary>A record.</summary>
    Record = 5,

    /// <summary>The last entry. It has the store's final revision.</summary>
    End = 6,

    /// <summary>The cluster's clock, which the deadlines of all leases refer to. This kind and the later ones need machine format 9.</summary>
    ClusterClock = 7,

    /// <summary>A lease as it is stored. It stays valid until a later file replaces or removes it.</summary>
    StoredLease = 8,

    /// <summary>A lease that no longer exists.</summary>
    RemovedLease = 9,
}
