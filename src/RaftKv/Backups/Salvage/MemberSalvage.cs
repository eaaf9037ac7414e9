using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Recovers what is readable of a stopped member's key-value store and log into a new store. The member's files are only read.</summary>
/// <param name="root">The data directory, locked.</param>
/// <param name="group">The group to recover.</param>
internal sealed class MemberSalvage(IStorageDirectory root, GroupId group)
{
    private const string OtherVotersNote = "This report covers only what this member had stored. Other voters may have had later writes.";

    private const string StaleAccessWarning = "Later changes to users and roles are lost too: authentication may be off in the copy, and revoked "
        + "users, passwords and permissions may be valid again. Check them before clients can reach the new cluster.";

    /// <summary>The log's folder according to the operator, or null.</summary>
    public string? NamedLogFolder { get; init; }

    /// <summary>Whether the operator says that the group is a key-value store.</summary>
    public bool IsStatedStore { get; init; }

    public Action<StoreProgress>? Progress { get; init; }

    /// <summary>Writes <c>store.db</c> atomically into a directory that has none.</summary>
    /// <exception cref="RaftKvException">Neither a checkpoint nor the log can be used.</exception>
    public SalvageResult CopyTo(IStorageDirectory target)
    {
        using IStorageDirectory stateFolder = StateFileLocator.OpenFolderForReading(root, group);
        using SalvageLog log = new(root, group);
        log.Open(NamedLogFolder);
        SalvageSource? checkpoint = SalvageSource.Find(stateFolder);
        (SalvageReplay? replay, StoreSalvageReport? copy) = log.Entries is null ? default : Replay(log.Entries, stateFolder, checkpoint, target);
        List<string> reasons = [.. log.LossReasons];
        if (replay?.StopReason is { } stopReason)
            reasons.Add(stopReason);
        SalvageSource source = (copy is null ? checkpoint : replay!.Source) ?? throw NothingReadableError(stateFolder, reasons);
        if (copy is null)
        {
            using OverlayDirectory files = source.OpenCopy();
            copy = StoreSalvage.CopyUnpublished(files, target, Progress);
        }

        if (source.IsSetAside && replay is null)
            reasons.Add($"No log continues {source.FilePath}, so it is possibly stale.");
        List<string> losses = SalvagedCopyFinisher.FinishAndPublish(target, copy, mayLackWrites: reasons.Count > 0);
        if (reasons.Count > 0)
        {
            losses.Add($"{string.Join(' ', reasons)} The copy lacks any writes after revision {copy.Revision}, so any key may be missing or stale. "
                + StaleAccessWarning);
        }
        if (source is { FileName: MvccStore.FileName, Position.Index.Value: > 0 } && log.Entries is { Replacement.IsDistrusted: true })
            losses.Add("The member had found its state to be damaged, or to differ from the majority's. If it differed, any key may be wrong.");
        LogIndex last = replay?.Last ?? source.Position.Index;
        LogIndex committed = LogIndex.Max(checkpoint?.Position.Index ?? default, log.Entries?.CommitIndex ?? default);
        return new SalvageResult(copy, losses)
        {
            Source = source.FilePath,
            ReplayedEntries = last.Value - source.Position.Index.Value,
            UncommittedEntries = Math.Max(0, last.Value - committed.Value),
            Notes = [.. log.Notes, OtherVotersNote],
        };
    }

    private static RaftKvException NothingReadableError(IStorageDirectory stateFolder, List<string> reasons)
    {
        string[] names = Array.FindAll([MvccStore.FileName, SalvageSource.SetAsideFileName], stateFolder.Exists);
        string problem = names.Length == 0 ? $"holds no {MvccStore.FileName}" : $"has no usable checkpoint in {string.Join(" or ", names)}";
        return RaftGroupLog.DamagedLogError(string.Join(' ', [
            $"Nothing was salvaged: {stateFolder.Path} {problem}, and the log did not rebuild the store.", .. reasons,
            "If the files are lost, use another survivor or a backup.",
        ]));
    }

    // Prefers a rebuild from the log's first entry to a damaged checkpoint, because it meets no damaged page.
    private (SalvageReplay? Replay, StoreSalvageReport? Copy) Replay(
        EntryStore log, IStorageDirectory stateFolder, SalvageSource? checkpoint, IStorageDirectory target)
    {
        LogPosition position = checkpoint?.Position ?? LogPosition.Zero;
        log.Replacement.ResolvePendingInstall(position);
        SalvageSource emptyStore = new(stateFolder);
        string? objection = ObjectToKind(log, checkpoint ?? emptyStore);
        StoreSalvageReport? Run(SalvageReplay replay)
        {
            if (objection is not null && replay.HasCommands)
                replay.Cancel(objection);
            return replay.TryReplayAndCopy(target, Progress);
        }

        // A restored store did not begin empty, even if its log begins at the first entry.
        bool hasWholeHistory = log.Base == LogPosition.Zero && !DataDirectorySeeder.WasSeeded(root);
        if (hasWholeHistory && (checkpoint is null or { IsSetAside: true }
            || (log.Repair.Continues(position) && (log.Replacement.IsDistrusted || !checkpoint.IsIntact()))))
        {
            SalvageReplay rebuild = new(log, emptyStore);
            StoreSalvageReport? copy = rebuild.Last >= position.Index ? Run(rebuild) : null;
            if (checkpoint is null || (copy is not null && rebuild.Last >= position.Index))
                return (rebuild, copy);
        }
        if (checkpoint is null)
            return default;
        SalvageReplay continuation = new(log, checkpoint);
        return (continuation, Run(continuation));
    }

    // Returns null for a key-value store. Applying another state machine's commands to a store would invent data.
    private string? ObjectToKind(EntryStore log, SalvageSource source)
    {
        using OverlayDirectory files = source.FileName is null ? new(source.Folder) : source.OpenCopy();
        StoreGroupDetector detector = new(new KeyValueStoreOptions(), _ => IsStatedStore ? true : null);
        try
        {
            return detector.IsStore(new StoredGroup(group, root, files, log))
                ? null
                : $"The log was not replayed, because the state machine of group {group} is not a key-value store.";
        }
        catch (Exception error) when (error is RaftKvException or StorageException)
        {
            return $"The log was not replayed, because the files do not show whether group {group} is a key-value store. If it is one, repeat the "
                + $"command with --key-value-group {group}.";
        }
    }
}
