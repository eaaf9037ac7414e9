using RaftKv.Node.Backups;
using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Node;

/// <summary>A group that <see cref="ClusterRecovery"/> bootstraps from existing state, such as a backup.</summary>
/// <param name="Group">The group's ID.</param>
/// <param name="Members">The members, including this host, or empty for all hosts.</param>
/// <param name="PlaceState">
/// Writes the state machine's files durably into the given directory, and returns the position of the last command that they include. The position
/// must be the same on all members of the group. With files at <see cref="LogPosition.Zero"/>, new members are refused until the first command.
/// </param>
public sealed record FoundedGroup(
    GroupId Group, IReadOnlyCollection<NodeId> Members, Func<IStorageDirectory, LogPosition> PlaceState)
{
    /// <summary>The members that start as learners and are not promoted automatically.</summary>
    /// <value>Default empty.</value>
    public IReadOnlyCollection<NodeId> Learners { get; init; } = [];

    /// <summary>Returns the entries that follow the state in the log of another Raft implementation. Called after the state is placed.</summary>
    /// <value>
    /// Default null: none. If set, each member starts from its own committed state, and the positions may differ. The member with the newest log is
    /// elected, and the others catch up from it. Equal positions must mean equal states and commands.
    /// </value>
    /// <remarks>
    /// Set it on all members or on none. A member without such entries returns an empty list and its last term. A member without this setting could
    /// reuse a term of the other system, so it does not serve together with one that has it.
    /// </remarks>
    public Func<FormerLog>? Follows { get; init; }

    /// <summary>The state machine format of the backup, or null. The group starts with it, because a state's format must never decrease.</summary>
    internal int? MachineFormat => Backup?.Header.MachineFormat;

    /// <summary>The state machine's backup from which the group starts, or null.</summary>
    internal MachineBackupReader? Backup { get; private init; }

    /// <summary>Returns the revision of a restored key-value store, after it is placed. Null for any other state.</summary>
    internal Func<long>? GetRestoredRevision { get; init; }

    /// <summary>Whether other members may continue the other system's log from later positions, although this one begins at a restore.</summary>
    internal bool IsTakeover { get; init; }

    /// <summary>Verifies a backup from <see cref="RaftNode.BackupAsync"/>, and returns a group that starts from it.</summary>
    /// <param name="group">The group's ID, which may differ from that of the group that wrote the backup.</param>
    /// <param name="members">The members, including this host, or empty for all hosts.</param>
    /// <param name="backup">The backup, from the stream's position to its end. It must seek, and stay open until the directory is prepared.</param>
    /// <param name="openMachine">Opens a new state machine in the given directory. It receives the backup, and is then disposed of.</param>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.Storage"/>: the stream is damaged, incomplete or not such a backup. <see cref="RaftKvError.FormatNotSpoken"/>: the
    /// backup needs a later release.
    /// </exception>
    public static FoundedGroup FromBackup(
        GroupId group, IReadOnlyCollection<NodeId> members, Stream backup, Func<IStorageDirectory, ISnapshotMachine> openMachine)
    {
        ArgumentNullException.ThrowIfNull(backup);
        ArgumentNullException.ThrowIfNull(openMachine);
        if (!backup.CanSeek)
            throw new ArgumentException("The stream must seek, because the backup is verified first. Copy it to a file.", nameof(backup));
        MachineBackupReader reader = new(backup);
        return new FoundedGroup(group, members, directory => reader.Install(directory, openMachine)) { Backup = reader };
    }

    internal void RequireSupportedFormat(LogFormatRange supported)
    {
        if (MachineFormat is { } format && (format < supported.Min.Machine || format > supported.Max.Machine))
            throw MachineBackupErrors.UnsupportedFormat(format, supported);
    }
}
