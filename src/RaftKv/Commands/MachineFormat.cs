using RaftKv.Machine;

namespace RaftKv.Commands;

/// <summary>
/// The formats of the key-value machine: the machine's part of the log format (<see cref="Raft.LogFormat.Machine"/>). Each adds commands
/// or rules to the one before; nothing of a format holds before it is active, so that members of older builds apply the same.
/// </summary>
internal static class MachineFormat
{
    /// <summary>Puts, deletions, ranges, transactions and compaction.</summary>
    public const int First = 1;

    /// <summary>A command whose answer would be larger than <see cref="AnswerSize.BytesMax"/> changes nothing.</summary>
    public const int Second = 2;

    /// <summary>No command: format 4 of the store's file.</summary>
    public const int Third = 3;

    /// <summary>Values that <see cref="TransientRecords"/> name are not kept in the history; <see cref="LoadCommand"/>.</summary>
    public const int Fourth = 4;

    /// <summary>No command: a session that drops the response of a write keeps whether the write changed a key.</summary>
    public const int Fifth = 5;

    /// <summary>The cluster's clock (<see cref="ClockRecord"/>), and deadlines of leases on that clock.</summary>
    public const int Sixth = 6;

    /// <summary>The newest one that this build speaks.</summary>
    public const int Newest = Sixth;

    /// <summary>
    /// The format of the store's file while a format of the machine is active: one that whoever speaks the latter reads, so that state may be sent to
    /// every member.
    /// </summary>
    public static int StoreFormat(int format) => format switch
    {
        First => 2,
        Second => 3,
        _ => 4,
    };
}
