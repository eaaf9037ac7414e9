namespace RaftKv.Commands;

/// <summary>What a <see cref="BackupEntry"/> says. The numbers are stored.</summary>
internal enum BackupEntryKind : byte
{
    /// <summary>A version of a key, or its deletion.</summary>
    Version = 1,

    /// <summary>All leases follow, in place of those before.</summary>
    Leases = 2,

    /// <summary>A lease.</summary>
    Lease = 3,

    /// <summary>All records follow, in place of those before.</summary>
    Records = 4,

    /// <summary>A record.</summary>
    Record = 5,

    /// <summary>The last entry, with the revision that the store has then.</summary>
    End = 6,
}
