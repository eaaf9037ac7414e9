using RaftKv.Calls;
using RaftKv.Node;
using RaftKv.Node.Start;
using RaftKv.Node.Threads;

namespace RaftKv.Backups;

/// <summary>
/// Stops a single member whose directory is older than its backups. No peer can tell it that, and it would serve old values, repeat fencing tokens,
/// and make its state the one that the next restore chooses.
/// </summary>
/// <remarks>
/// The first successful listing after a start decides, and nothing is saved before it. Files that appear later come from a clone, which must not be
/// able to stop this member (<see cref="BackupTargetAuditor.HasForeignFilesAsync"/>). Thread-safe. Tests: NewerTruthTests, DisasterRecoveryScenario.
/// </remarks>
internal sealed class OlderCopyGuard(BackupSettings settings, MissingBackupFolderPolicy folderPolicy, BlockingJobRunner jobRunner)
{
    private readonly Lock _lock = new();
    private volatile bool _isDecided;
    private long? _revisionAtStart;

    /// <summary>Why the member was stopped, or null.</summary>
    public RaftKvException? Refusal { get; private set; }

    /// <summary>Returns once the member may save to the target. If the target cannot be read, the call fails, and the next one decides.</summary>
    /// <exception cref="RaftKvException">The member is being stopped.</exception>
    public async Task CheckAsync(ILocalRaftNode node, StoreReader reader, BackupJob job)
    {
        BackupFileName? newerFile = !_isDecided && node.Status.Raft.Configuration.Members() is [var member] && member == node.Status.NodeId
            ? await FindNewerFileAsync(node, reader, job).InPlace()
            : null;
        lock (_lock)
        {
            // A call that hung in the target may have seen files that this member has saved since.
            if (!_isDecided && newerFile is not null)
                node.StopWithFault(Refusal = CreateRefusal(node.RootDirectory.Path, newerFile));
            _isDecided = true;
        }
        if (Refusal is not null)
            throw Refusal;
    }

    // Every sign is a proof, because a crash between saving a file and recording it must never look like an older copy.
    private async Task<BackupFileName?> FindNewerFileAsync(ILocalRaftNode node, StoreReader reader, BackupJob job)
    {
        await jobRunner.Wait(node.ReadBarrierAsync());
        (BackupState state, long revision) = reader.Read(static view => (BackupState.Read(view), view.Revision));
        lock (_lock)
            revision = _revisionAtStart ??= revision;
        IReadOnlyList<string> names = await folderPolicy.ListFilesAsync(job, state).InPlace();
        BackupHistoryGraph graph = new(names);

        // A restored or forced cluster has a new identity, so no file is its own. A copy from before the first backup still has the old one.
        uint clusterHash = BackupStateRepository.HashOfCluster(settings.ClusterId, node.Status);
        if (state.HistoryId == 0 || (uint)state.HistoryId != clusterHash)
        {
            return graph.Histories.Select(static history => history.NewestChangeFile)
                .LastOrDefault(file => (uint)file.HistoryId == clusterHash && file.Revision > revision);
        }
        BackupHistory ownHistory = graph.GetHistory(state.HistoryId);
        if (ownHistory.ChangeFiles.Count == 0 || graph.IsReplaced(ownHistory))
            return graph.HistoriesThatReplace(ownHistory).FirstOrDefault()?.NewestChangeFile;

        // A file gets a successor only after it was recorded. That also reveals changes without a revision, such as those of users.
        BackupFileName newestFile = ownHistory.NewestChangeFile;
        bool isNewer = newestFile.Revision > revision || ownHistory.SelfAndAncestors(newestFile).Skip(2).Contains(state.LastChangeFile)
            || await new BackupTargetAuditor(job, reader, names, state).HasDifferentWritesAsync().InPlace();
        return isNewer ? newestFile : null;
    }

    private RaftKvException CreateRefusal(string directory, BackupFileName newerFile) => DirectoryErrors.WrongDirectory(
        $"The member does not serve {directory}, because that is an older copy of its data. {settings.Target} has later changes, up to revision "
        + $"{newerFile.Revision} of {BackupFileName.ToDisplayString(newerFile.CapturedAt)}, and nothing was saved there. To return to the newest "
        + $"data, move the directory aside and keep it, and restore the backups with {settings.SettingPrefix}Restore:Folder or raftkv snapshot "
        + "restore. To keep this copy on purpose, run raftkv force-new-cluster on it with a new --cluster-id, which also keeps fencing tokens "
        + $"from repeating, and set {settings.SettingPrefix}ClusterId to that name. Or set "
        + $"{settings.SettingPrefix}Backup:Folder (raftkv serve: --backup-folder) to an empty folder.");
}
