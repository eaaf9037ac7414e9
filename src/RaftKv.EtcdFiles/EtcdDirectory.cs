using System.Globalization;
using RaftKv.EtcdFiles.Bolt;
using RaftKv.EtcdFiles.Log;
using RaftKv.EtcdFiles.Members;

namespace RaftKv.EtcdFiles;

/// <summary>
/// The data directory of a stopped etcd member: its database, and the log entries that the database lacks. The directory is only read. While it is
/// open, etcd cannot start on it.
/// </summary>
internal sealed class EtcdDirectory : IDisposable
{
    /// <summary>The folder of etcd's files within a data directory.</summary>
    public const string MemberFolder = "member";

    private const string MissingFilesAdvice = "Restore the missing files, or take a snapshot of another member.";

    private EtcdDirectory(BoltFile database, IReadOnlyDictionary<string, byte[]> meta, EtcdLog log, EtcdMembership members)
    {
        (Database, Meta, Log, Members) = (database, meta, log, members);
        Included = EtcdDatabase.NumberIn(meta, "consistent_index");
        Known = Math.Max(Included, Math.Min(log.State.Commit, log.LastIndex));
    }

    /// <summary>The database.</summary>
    public BoltFile Database { get; }

    /// <summary>The entries of the database's <c>meta</c> bucket.</summary>
    public IReadOnlyDictionary<string, byte[]> Meta { get; }

    /// <summary>The log.</summary>
    public EtcdLog Log { get; }

    /// <summary>The entries after <see cref="Included"/>, in order.</summary>
    public IEnumerable<EtcdLogEntry> Entries => Log.Entries.Where(entry => entry.Index > Included);

    /// <summary>The members as of <see cref="Known"/>.</summary>
    public EtcdMembership Members { get; }

    /// <summary>The last entry that the database includes.</summary>
    public ulong Included { get; }

    /// <summary>
    /// The last entry that is known to be committed. Later entries may have been acknowledged too, if a quorum of the members has them.
    /// </summary>
    public ulong Known { get; private set; }

    /// <summary>The term of <see cref="Known"/>.</summary>
    public ulong KnownTerm => Log.TermOf(Known) is not 0 and var term ? term : EtcdDatabase.NumberIn(Meta, "term");

    private bool IsSoleVoter => Members.Members.Where(member => !member.IsLearner).Select(member => member.Id).SequenceEqual([Log.NodeId]);

    /// <summary>Whether a data directory holds files of an etcd.</summary>
    public static bool Exists(string dataDirectory) => ((string[])["snap", "wal"])
        .Select(name => Path.Combine(dataDirectory, MemberFolder, name))
        .Any(folder => PathProbe.DirectoryExists(folder) && Directory.EnumerateFileSystemEntries(folder).Any());

    /// <summary>Opens a data directory.</summary>
    /// <param name="dataDirectory">The directory: etcd's <c>--data-dir</c>.</param>
    /// <param name="logDirectory">
    /// etcd's <c>--wal-dir</c>, or null. If that directory holds no log, the log that a restore left in the data directory is read.
    /// </param>
    /// <exception cref="EtcdFileException">The directory cannot be used. The message says why, and what to do.</exception>
    public static EtcdDirectory Open(string dataDirectory, string? logDirectory = null)
    {
        string memberFolder = Path.Combine(dataDirectory, MemberFolder);
        string snapFolder = Path.Combine(memberFolder, "snap");
        string databasePath = Path.Combine(snapFolder, "db");
        if (!PathProbe.FileExists(databasePath))
            throw new EtcdFileException(databasePath, $"is missing, so the keys cannot be read. {MissingFilesAdvice}");
        BoltFile openedDatabase = BoltFile.Open(databasePath);
        try
        {
            return Read(openedDatabase, snapFolder, WalLocator.ChooseWalFolder(openedDatabase, memberFolder, logDirectory));
        }
        catch (Exception e)
        {
            openedDatabase.Dispose();
            if (e is UnauthorizedAccessException)
                throw new EtcdFileException(memberFolder, $"cannot be read ({e.Message.TrimEnd('.')}); make it readable for this user.", e);
            throw;
        }
    }

    /// <summary>Closes the database.</summary>
    public void Dispose() => Database.Dispose();

    private static EtcdDirectory Read(BoltFile database, string snapFolder, string logFolder)
    {
        Dictionary<string, byte[]> meta = EtcdDatabase.ReadSmall(database, EtcdDatabase.Meta);
        EtcdVersions.RequireKnown(database);
        bool hasMembersInDatabase = EtcdVersions.HasMembersInDatabase(database);
        ulong consistentIndex = EtcdDatabase.NumberIn(meta, "consistent_index");
        EtcdLog log = EtcdLog.Read(logFolder, entry => entry.Index > consistentIndex || EtcdMembership.Concerns(entry));
        ulong databaseOrSnapshotIndex = Math.Max(consistentIndex, log.NewestCommittedSnapshot.Index);
        EtcdMembership storedMembers = BoltMembershipReader.Read(database);
        (ulong Index, EtcdMembership Members)? membershipBaseline = hasMembersInDatabase && storedMembers.Members.Count > 0
            ? (databaseOrSnapshotIndex, storedMembers)
            : SnapFileMemberReader.ReadNewest(snapFolder, [.. log.Snapshots.Where(snapshot => snapshot.Index <= databaseOrSnapshotIndex)]);
        if (membershipBaseline is { } laterSnapshot && laterSnapshot.Index > consistentIndex)
        {
            // The leader sent a snapshot that etcd had not installed yet. Read that database instead.
            string receivedSnapshotPath = Path.Combine(snapFolder, laterSnapshot.Index.ToString("x16", CultureInfo.InvariantCulture) + ".snap.db");
            if (!PathProbe.FileExists(receivedSnapshotPath) || receivedSnapshotPath == database.Path)
            {
                throw new EtcdFileException(
                    database.Path,
                    $"ends at entry {consistentIndex}, and the snapshot {receivedSnapshotPath} with the later entries is missing. "
                        + $"{MissingFilesAdvice}");
            }
            database.Dispose();
            BoltFile receivedDatabase = BoltFile.Open(receivedSnapshotPath);
            try
            {
                return Read(receivedDatabase, snapFolder, logFolder);
            }
            catch
            {
                receivedDatabase.Dispose();
                throw;
            }
        }
        if (log.LastIndex < consistentIndex)
        {
            throw new EtcdFileException(
                logFolder,
                $"ends at entry {log.LastIndex}, but the database includes entry {consistentIndex}: the last files are missing. "
                + $"{MissingFilesAdvice}");
        }
        // The membership is rebuilt by replaying the log from this point, so the log must have no gap.
        if (log.FirstIndex > (membershipBaseline?.Index ?? 0) + 1)
            throw new EtcdFileException(logFolder, $"begins with entry {log.FirstIndex}: the earlier log files are missing. {MissingFilesAdvice}");
        EtcdDirectory directory = new(database, meta, log, membershipBaseline?.Members ?? new EtcdMembership());
        directory.ReplayMembership(membershipBaseline?.Index ?? 0, storedMembers, hasMembersInDatabase, logFolder);
        if (directory.Members.V2Keys.FirstKey is { } v2Key)
        {
            throw new EtcdFileException(
                Path.GetDirectoryName(snapFolder)!, $"holds keys of etcd's old v2 store, such as {v2Key}, which RaftKv does not support; "
                    + "start etcd again, copy the keys that you need to v3, delete all v2 keys, and stop etcd.");
        }
        return directory;
    }

    // Replays the membership changes and advances Known. If this member is the only voter, all its entries are committed. A learner's entries may not
    // be, because the voter may have lost them in a crash. An uncommitted membership change is rejected, because it leaves the quorum unclear.
    private void ReplayMembership(ulong baselineIndex, EtcdMembership storedMembers, bool isLearnerLimitConfigurable, string logFolder)
    {
        foreach (EtcdLogEntry entry in Log.Entries.Where(entry => entry.Index > baselineIndex))
        {
            if (entry.Index > Known && IsSoleVoter)
                Known = entry.Index;
            // etcd commits the addition of a learner beyond its limit, but rejects it when applying it. Only the database shows the outcome, up to
            // Included.
            bool isLearnerMissingFromDatabase = Members.FindAdditionalLearnerId(entry) is { } learnerId
                && !storedMembers.IsCurrentOrRemovedId(learnerId);
            if ((entry.IsConfiguration && entry.Index > Known)
                || (isLearnerMissingFromDatabase && isLearnerLimitConfigurable && entry.Index > Included))
            {
                throw new EtcdFileException(
                    logFolder, $"ends with a membership change (entry {entry.Index}) that might not be committed; start etcd again, "
                        + "wait until the change is complete, and stop it.");
            }
            if (entry.Index <= Known && !isLearnerMissingFromDatabase)
                Members.Apply(entry);
        }
    }
}
