using RaftKv.Raft;

namespace RaftKv.Node.Backups;

/// <summary>The errors of writing and restoring a state machine's backup.</summary>
internal static class MachineBackupErrors
{
    public static RaftKvException NotABackup() => Create(
        RaftKvError.Storage,
        "The stream is not at the start of a backup from RaftNode.BackupAsync. Check the file and the stream's position. To restore a key-value "
        + "store, use StoreRecovery.");

    public static RaftKvException Damaged(string finding) =>
        Create(RaftKvError.Storage, $"The backup is damaged or incomplete: {finding}. Use another copy or an earlier backup.");

    public static RaftKvException UnknownVersion(int version, int supportedVersion) => Create(
        RaftKvError.FormatNotSpoken,
        $"The backup has file version {version}, but this release of RaftKv reads version {supportedVersion}. Use the release that wrote it.");

    public static RaftKvException UnsupportedFormat(int format, LogFormatRange supported) => Create(
        RaftKvError.FormatNotSpoken,
        $"The backup has state machine format {format}, but FormatMin and FormatMax allow {supported.Min.Machine} to {supported.Max.Machine}. "
        + "Restore it with a build that supports that format.");

    public static RaftKvException NotInstalled(ISnapshotMachine machine, string reason, Exception? inner = null) => Create(
        RaftKvError.Storage,
        $"{machine.GetType().Name} did not install the backup: {reason.TrimEnd('.')}. Check that this kind of state machine wrote the backup, and "
        + "repeat the restore.",
        inner);

    public static RaftKvException SnapshotTooOld(LogIndex lastCommand) => Create(
        RaftKvError.Storage,
        $"No backup was written, because the snapshot lacks command {lastCommand} even after a checkpoint. If the disk is full, free some space. "
        + "Otherwise make OpenSnapshot return at least the state of the last Checkpoint.");

    public static RaftKvException WrongSnapshotLength(long declaredBytes, long readBytes) => Create(
        RaftKvError.Storage,
        $"The backup is incomplete, because the snapshot has a Length of {declaredBytes} bytes, but Read returned {readBytes}. Read must fill its "
        + "buffer until the snapshot ends.");

    private static RaftKvException Create(RaftKvError error, string message, Exception? inner = null) =>
        new(message, WriteOutcome.NotApplied, null, inner) { Error = error };
}
