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

    /// <summary>The format of release 0.5. docs/reference/old-releases.md lists what it enables.</summary>
    public const int Ninth = 9;

    /// <summary>The newest format that this build supports.</summary>
    public const int Newest = Ninth;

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
