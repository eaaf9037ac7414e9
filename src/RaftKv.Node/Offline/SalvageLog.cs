using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Start;

/// <summary>Finds the entries of one group that a salvage may replay, and says what they may lack. It changes no file.</summary>
internal sealed class SalvageLog(IStorageDirectory root, GroupId group) : IDisposable
{
    private readonly Stack<IDisposable> _resources = [];

    /// <summary>The group's recovered entries, or null if none may be used.</summary>
    public EntryStore? Entries { get; private set; }

    /// <summary>Sentences that say why the member may have stored writes that <see cref="Entries"/> lacks.</summary>
    public List<string> LossReasons { get; } = [];

    /// <summary>What else the operator should know about the log.</summary>
    public List<string> Notes { get; } = [];

    /// <summary>Reads the log. A log that cannot be read is a loss, and no error.</summary>
    /// <param name="namedFolder">The log's folder according to the operator, or null for the one that the member last used.</param>
    public void Open(string? namedFolder)
    {
        try
        {
            NodeIdentity? identity = TryReadIdentity(root);
            if (StartFactReader.RecordedLogPlace(identity) == LogPlace.CustomStore)
            {
                LossReasons.Add("The log is in a custom log store, which this tool cannot read. StoreRecovery.ForceNewCluster applies such a log.");
                return;
            }
            ScratchLog scratch = Own(new ScratchLog(root, identity is null ? OpenUnverifiedFolder(namedFolder) : OpenFolder(identity, namedFolder)));
            if (ChooseLog(scratch) is not { } log)
                return;
            EntryStore entries = new(log, group, Configuration.Empty);
            bool isNamed = namedFolder is not null && Path.GetRelativePath(scratch.Folder.Path, namedFolder) == ".";
            // A witness receives commands without their payloads. That shows its role even without an identity.
            if (entries.LatestConfiguration.IsWitness(identity?.NodeId ?? NodeId.None) || entries.HasStrippedEntries())
                LossReasons.Add("The member is a witness, which stores no data. Use another member.");
            else if (AcceptOwner(identity, log, entries, scratch.Folder.Path, isNamed))
                Entries = entries;
        }
        catch (Exception error) when (error is RaftKvException or StorageException)
        {
            LossReasons.Add($"The log cannot be read: {DirectoryErrors.Describe(error).TrimEnd('.')}.");
        }
    }

    public void Dispose()
    {
        while (_resources.Count > 0)
            _resources.Pop().Dispose();
    }

    private static NodeIdentity? TryReadIdentity(IStorageDirectory directory)
    {
        try
        {
            return IdentityFile.Read(directory);
        }
        catch (StorageException)
        {
            // The log's owner is then reported as unverified, as if the file were missing.
            return null;
        }
    }

    private IStorageDirectory OpenFolder(NodeIdentity identity, string? namedFolder)
    {
        string? path = identity.ExternalLogLocation is null ? null : namedFolder ?? LogDirectory.RecordedPath(root, identity);
        return Own(LogDirectory.Open(root, identity, path)).LogFolder;
    }

    private IStorageDirectory OpenUnverifiedFolder(string? namedFolder)
    {
        IStorageDirectory folder =
            Own(namedFolder is null ? root.OpenDirectory(LogDirectory.DefaultFolderName) : OsDirectory.OpenReadOnly(namedFolder));
        if (namedFolder is null)
            return folder;
        LogOwnerFile? owner = LogOwnerFile.Read(folder);
        using IStorageDirectory ownerRoot = OsDirectory.OpenReadOnly(owner?.DataDirectory ?? Path.Combine(folder.Path, ".."));
        return TryReadIdentity(ownerRoot) is { } other && (owner is null || owner.Incarnation == other.Incarnation)
            ? throw DirectoryErrors.WrongDirectory($"{folder.Path} belongs to the member in {ownerRoot.Path}.")
            : folder;
    }

    private WriteAheadLog? ChooseLog(ScratchLog scratch)
    {
        EntryRepair repair = new EntryStore(scratch.Log, group, Configuration.Empty).Repair;
        if (repair.IsWholeLogLost || scratch.Facts.Log == LogCondition.NeverCreated)
        {
            LossReasons.Add(scratch.Facts.Log switch
            {
                LogCondition.Unreadable => $"The log cannot be read to its end: {scratch.Unreadable!.Message}.",
                LogCondition.Present => $"The member {UnfinishedRepairs.LostLog}.",
                _ => $"The log is missing from {scratch.Folder.Path}. If it is in another folder, specify that with --wal-dir.",
            });
            return ChooseSetAsideLog(scratch.Folder);
        }
        if (repair.Damage.IsDoubtful || (scratch.Log.Recovery.MayLackGroups && scratch.Log.State(group.Value).IsEmpty))
            LossReasons.Add("The log is damaged, and may have lost its last entries.");
        if (scratch.Log.Recovery.TornTail is not null)
            Notes.Add("The log ends with an incomplete write, as after a crash. Damage to the last write before a crash looks the same.");
        return scratch.Log;
    }

    // An erasure releases the log's beginning. Files that still have the first entry are older, and would bring the erased data back.
    private WriteAheadLog? ChooseSetAsideLog(IStorageDirectory folder)
    {
        bool wasErased = root.List().Any(name => name.StartsWith(StateFileLocator.ErasureMarkerPrefix(group), StringComparison.Ordinal));
        return (from log in SetAsideLogReader.OpenAll(folder, MachineFiles.AsideSuffix).Select(Own)
                let entries = new EntryStore(log, @group, Configuration.Empty)
                where !entries.IsFresh && !(wasErased && entries.Base == LogPosition.Zero)
                orderby entries.LastIndex.Value descending
                select log).FirstOrDefault();
    }

    // The members' list records each member's disk, which is derived from its identity and its log.
    private bool AcceptOwner(NodeIdentity? identity, WriteAheadLog log, EntryStore entries, string path, bool isNamed)
    {
        Configuration members = entries.LatestConfiguration;
        long recordedDisk = identity is null ? 0 : members.IncarnationOf(identity.NodeId);
        long hostDisk = identity?.DeriveRaftIncarnation(log.Identity) ?? log.Identity;
        if (recordedDisk == entries.Incarnation(hostDisk))
            return true;
        if (entries.Incarnation(hostDisk) != hostDisk)
            LossReasons.Add("The member has discarded a damaged log, and its new log does not show that it has caught up since.");
        if (recordedDisk != 0 && !isNamed)
        {
            LossReasons.Add(
                $"The log in {path} may be another member's, because it does not match the file {IdentityFile.FileName}. If it is this member's, "
                + $"for example because a start has replaced that file, repeat the command with --wal-dir {path}.");
            return false;
        }
        if (identity is null || recordedDisk != 0 || !members.IsMember(identity.NodeId))
        {
            Notes.Add($"The owner of the log in {path} is unverified, because the file {IdentityFile.FileName} is missing, damaged or new. "
                + "Use the copy only if that is this member's log.");
        }
        return true;
    }

    private T Own<T>(T resource)
        where T : IDisposable
    {
        _resources.Push(resource);
        return resource;
    }
}
