using RaftKv.Machine;

namespace RaftKv.Commands;

/// <summary>
/// The formats of the key-value state machine, which are its part of the log format (<see cref="Raft.LogFormat.Machine"/>). Each adds commands or
/// rules to the previous one. They take effect only once the format is active, so that old and new builds apply the log identically.
/// </summary>
internal static class MachineFormat
{
    /// <summary>Puts, deletions, ranges, transactions and compaction.</summary>
    public const int First = 1;

    /// <summary>A command whose response would exceed <see cref="ResponseSizeCalculator.BytesMax"/> changes nothing.</summary>
    public const int Second = 2;

    /// <summary>Adds no command. It enables format 4 of the store's file.</summary>
    public const int Third = 3;

    /// <summary>Adds <see cref="LoadBackupCommand"/>. The history does not keep values that match <see cref="TransientValueRuleRecords"/>.</summary>
    public const int Fourth = 4;

    /// <summary>Adds no command. A session that drops a write's response still records whether the write changed a key.</summary>
    public const int Fifth = 5;

    /// <summary>The cluster's clock (<see cref="ClusterClockRecord"/>), and deadlines of leases on that clock.</summary>
    public const int Sixth = 6;

    /// <summary>Enables format 5 of the store's file, which packs and compresses values.</summary>
    public const int Seventh = 7;

    /// <summary>Commands that may use the space reserve while the store is full.</summary>
    public const int Eighth = 8;

    /// <summary>Change files hold only the changed leases, and a range in a writing transaction stops at its limit.</summary>
    public const int Ninth = 9;

    /// <summary>Adds no command. The blocks of sessions are written and hashed without unused slots at their end.</summary>
    public const int Tenth = 10;

    /// <summary>The newest format that this build supports.</summary>
    public const int Newest = Tenth;

    public const int FirstWithSessions = Second;

    public const int FirstWithLeases = Second;

    public static bool HasSessions(int format) => format >= FirstWithSessions;

    public static bool HasLeases(int format) => format >= FirstWithLeases;

    public static bool HasAlarms(int format) => format >= Second;

    public static bool HasRecords(int format) => format >= Second;

    public static bool LimitsResponseSize(int format) => format >= Second;

    /// <summary>Whether the comparison of the members' states covers blobs as well as keys.</summary>
    public static bool HashesBlobs(int format) => format >= Second;

    public static bool LoadsBackups(int format) => format >= Fourth;

    public static bool DropsTransientValues(int format) => format >= Fourth;

    public static bool StoresWriteEffects(int format) => format >= Fifth;

    public static bool HasClusterClock(int format) => format >= Sixth;

    public static bool HasSpaceReserve(int format) => format >= Eighth;

    /// <summary>Whether every possible leader starts a requested erasure. Earlier builds leave that to the caller's member.</summary>
    public static bool LeaderStartsErasures(int format) => format >= Eighth;

    public static bool RemembersEndedLeases(int format) => format >= Eighth;

    /// <summary>Whether a backup records the cluster's clock, so that the next file may list only the leases that have changed.</summary>
    public static bool BacksUpLeaseChanges(int format) => format >= Ninth;

    /// <summary>Whether the size of a range in key order counts only the pairs up to its limit.</summary>
    public static bool MeasuresRangesUpToLimit(int format) => format >= Ninth;

    /// <summary>
    /// Whether the blocks of a session are padded up to its highest slot, and hashed with that padding. The padding depends on how a member batches
    /// the log, but builds without format 10 write and hash it.
    /// </summary>
    public static bool PadsSessionBlocks(int format) => format < Tenth;

    /// <summary>Whether backups and state transfers are compressed while a format is active. Builds without format 7 cannot read them.</summary>
    public static bool CompressesSnapshots(int format) => format >= Seventh;

    /// <summary>
    /// The format of the store's file while a machine format is active. Every build that supports the machine format can read it, so a snapshot can
    /// be sent to any member.
    /// </summary>
    public static int StoreFileFormatFor(int format) => format switch
    {
        First => 2,
        Second => 3,
        < Seventh => 4,
        _ => 5,
    };
}
