using System.Globalization;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Logs;
using RaftKv.Cli.Settings;
using RaftKv.Etcd.Takeover;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Members;
using RaftKv.Node.Transport;
using RaftKv.Storage;

namespace RaftKv.Cli.Takeover;

/// <summary>
/// Decides at startup whether to serve the existing store, or to take over newer etcd files. A new store is staged and installed with one rename, and
/// a superseded store is moved aside with another. So after a crash at any step, the next start simply begins again. The etcd files are never
/// modified.
/// </summary>
internal sealed class EtcdDirectoryImporter(ServerSettings settings, ICertificateSource? certificates, JsonLogger log)
{
    private readonly string _dataDirectory = settings.DataDirectory;
    private readonly string _etcdMemberPath = DataDirectoryLayout.MemberFolderPath(settings.DataDirectory);
    private readonly string _stagingPath = DataDirectoryLayout.StandardStorePath(settings.DataDirectory) + ".new";

    private string StorePath => DataDirectoryLayout.StorePath(_dataDirectory);

    /// <summary>Takes over the files from an etcd or a restore, unless the store is newer.</summary>
    /// <param name="beforeTakeover">Runs if there is something to take over, which can take long.</param>
    /// <exception cref="IOException">The files cannot be taken over, and were not changed. The message gives the reason.</exception>
    public async Task ImportUnlessStoreIsNewerAsync(Func<Task> beforeTakeover)
    {
        try
        {
            RequireServerDirectory();
            DataDirectoryLayoutMigrator.RecoverInterruptedTakeover(_dataDirectory);
            if (!DataDirectoryLayout.HasStoreFiles(StorePath) ? EtcdDirectory.Exists(_dataDirectory) : !IsStoreNewerThanEtcd())
            {
                await beforeTakeover().ConfigureAwait(false);
                await TakeOverAsync().ConfigureAwait(false);
            }
            MigrateLayout();
        }
        catch (StorageException e)
        {
            throw new IOException(e.Message, e);
        }
    }

    // Catches a wrong --data-dir. Otherwise an empty member would be bootstrapped next to the intended data.
    private void RequireServerDirectory()
    {
        if (DataDirectoryLayout.ContainsMemberData(_dataDirectory))
            return;
        if (PathProbe.DirectoryExists(EtcdDirectoryWriter.StagingPath(_dataDirectory)))
            throw new IOException($"A restore into {_dataDirectory} has failed or was interrupted; repeat it, or use another directory.");
        if (DataDirectoryLayout.HasStoreFiles(_dataDirectory))
        {
            throw new IOException(
                $"{_dataDirectory} is an application's data directory, not a server's; "
                + "specify the server's data directory, or create one from a backup with raftkv snapshot restore.");
        }
        if (Path.Combine(_dataDirectory, settings.MemberName) is var memberDirectory && DataDirectoryLayout.ContainsMemberData(memberDirectory))
            throw new IOException($"{_dataDirectory} holds no member, but {memberDirectory} does; use that as --data-dir.");
    }

    private bool IsStoreNewerThanEtcd()
    {
        if (!PathProbe.FileExists(DataDirectoryLayout.EtcdDatabasePath(_dataDirectory)))
        {
            EtcdOrigin.Delete(StorePath);
            return true;
        }
        if (MemberIdentityFile.Read(_dataDirectory) is null)
        {
            throw new IOException(
                $"{StorePath} holds a member's data, but {MemberIdentityFile.Name} is missing; restore that file. To import etcd's data in "
                + $"{_etcdMemberPath} again, without the writes since the takeover, move that store folder aside and keep it.");
        }
        if (EtcdFileChangeDetector.GetOriginIfFilesUnchanged(_dataDirectory, settings.WalDirectory) is not { } origin)
            return false;
        if (origin != EtcdOrigin.Read(StorePath))
            origin.Write(StorePath);
        return true;
    }

    private async Task TakeOverAsync()
    {
        using EtcdDirectory etcdDirectory = EtcdDirectory.Open(_dataDirectory, settings.WalDirectory);
        DataDirectoryLayoutMigrator.RequireMemberStopped(StorePath);
        await RequireNoRunningEtcdPeerAsync(etcdDirectory).ConfigureAwait(false);
        log.Info("taking over the data of an etcd", ("data-dir", _dataDirectory), ("member-id", $"{etcdDirectory.Log.NodeId:x}"),
            ("cluster-id", $"{etcdDirectory.Log.ClusterId:x}"), ("last-entry", (long)etcdDirectory.Log.LastIndex));
        try
        {
            (EtcdOrigin currentOrigin, EtcdSummary summary) = BuildStagedStore(etcdDirectory);
            if (DataDirectoryLayout.IsStoreDirectory(StorePath) && EtcdOrigin.Read(StorePath) is var recordedOrigin
                && !await ShouldReplaceStoreAsync(currentOrigin, recordedOrigin).ConfigureAwait(false))
            {
                log.Warn("etcd has run on this directory and changed nothing; the store is served as it was", ("etcd-files", _etcdMemberPath));
                (currentOrigin with { State = recordedOrigin?.State }).Write(StorePath);
                return;
            }
            StoreFromEtcdFilesBuilder.RequireBelowQuota(summary, settings.QuotaBytes, settings.AutoActivatesFormats);
            MigrateLayout();
            if (PathProbe.DirectoryExists(StorePath))
                ArchiveSupersededStore();
            MakeLogFolder();
            OwnerOnlyFiles.MoveDurably(_stagingPath, DataDirectoryLayout.StandardStorePath(_dataDirectory));
            log.Info("took over the data of an etcd; its files stay until raftkv discard-etcd removes them", ("etcd-files", _etcdMemberPath));
        }
        finally
        {
            RemoveStagedStore();
        }
    }

    private (EtcdOrigin Files, EtcdSummary Summary) BuildStagedStore(EtcdDirectory etcdDirectory)
    {
        try
        {
            RemoveStagedStore();
            EtcdSummary summary = StoreFromEtcdFilesBuilder.Build(
                etcdDirectory, _stagingPath, settings.PeerUrlResolver.ListenAddresses[0], settings.LeaseTtlMin, settings.AutoActivatesFormats,
                count => log.Info("taking over versions of keys", ("count", count)));
            EtcdOrigin origin = EtcdOrigin.FromCurrentFiles(
                _dataDirectory, EtcdOrigin.GetBackupFingerprint(etcdDirectory), StoreStateSummary.Of(summary));
            origin.Write(_stagingPath);
            return (origin, summary);
        }
        catch (Exception e) when (e is RaftKvException or UnauthorizedAccessException || (e is IOException and not EtcdFileException))
        {
            throw new IOException(
                $"etcd's data cannot be converted in {_dataDirectory} ({e.Message.TrimEnd('.')}); make sure that the directory is writable and has "
                + "as much free space as the database takes, and start again. The etcd files were not changed.", e);
        }
    }

    // A newly restored backup always replaces the store. Files that etcd has run on replace it only if no write is lost.
    private async Task<bool> ShouldReplaceStoreAsync(EtcdOrigin currentOrigin, EtcdOrigin? recordedOrigin)
    {
        if (currentOrigin.Backup is not null)
            return currentOrigin.Backup != recordedOrigin?.Backup;
        await using OfflineStoreCopy storeCopy =
            await OfflineStoreCopy.OpenAsync(StorePath, settings.WalDirectory, Path.Combine(_stagingPath + ".copies", "ours")).ConfigureAwait(false);
        if (storeCopy.StateSummary == recordedOrigin?.State)
            return true;
        if (currentOrigin.State == recordedOrigin?.State || currentOrigin.State!.IsEmpty())
            return false;
        await using OfflineStoreCopy etcdCopy =
            await OfflineStoreCopy.OpenAsync(_stagingPath, null, Path.Combine(_stagingPath + ".copies", "theirs")).ConfigureAwait(false);
        if (await etcdCopy.IsContinuationOfAsync(storeCopy).ConfigureAwait(false))
            return true;
        string? logFolder = WalDirectoryLocator.GetLogSubfolderPath(_dataDirectory, settings.WalDirectory);
        string logHint = logFolder is not null && PathProbe.DirectoryExists(logFolder)
            ? $" and its log {logFolder} out of {settings.WalDirectory}"
            : "";
        string walDirFlag = settings.WalDirectory is null ? "" : $" --wal-dir={settings.WalDirectory}";
        return await storeCopy.IsContinuationOfAsync(etcdCopy).ConfigureAwait(false) ? false : throw new IOException(
            $"both etcd and raftkv have written in {_dataDirectory}, and their changes cannot be merged: etcd is at revision "
                + $"{etcdCopy.StateSummary.Revision}, raftkv at {storeCopy.StateSummary.Revision}. Make the same choice on all members. "
                + $"To keep etcd's data, move {StorePath} out of {_dataDirectory}{logHint}; to keep raftkv's data, copy {_etcdMemberPath} and "
                + $"run raftkv discard-etcd --force --data-dir={_dataDirectory}{walDirFlag}. Nothing was changed.");
    }

    // The old store becomes a data directory of its own, so that a server can still be started on it.
    private void ArchiveSupersededStore()
    {
        string timestamp = TimeProvider.System.GetUtcNow().ToString("yyyyMMdd'T'HHmmss.fff'Z'", CultureInfo.InvariantCulture);
        string archivePath = Path.Combine(_dataDirectory, RollbackCopyFinder.SupersededFolderName, timestamp);
        OwnerOnlyFiles.CreateDirectory(DataDirectoryLayout.MemberFolderPath(archivePath));
        OwnerOnlyFiles.MoveDurably(StorePath, DataDirectoryLayout.StandardStorePath(archivePath));
        log.Warn("the files of etcd are newer than the store, which is set aside; remove it when it is not needed", ("set-aside", archivePath));
        if (WalDirectoryLocator.GetLogSubfolderPath(_dataDirectory, settings.WalDirectory) is { } folder && PathProbe.DirectoryExists(folder))
            log.Warn("its log is set aside too", ("wal-dir", WalDirectoryLocator.ArchiveSupersededLog(folder, timestamp)));
    }

    // The new store is built with its log inside. When it starts, it moves the log into this folder.
    private void MakeLogFolder()
    {
        if (WalDirectoryLocator.GetLogSubfolderPath(_dataDirectory, settings.WalDirectory) is not { } folder)
            return;
        try
        {
            OwnerOnlyFiles.CreateDirectory(folder);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            log.Warn("cannot make a folder for the log in --wal-dir", ("folder", folder), ("error", e.Message));
        }
    }

    private void MigrateLayout()
    {
        if (DataDirectoryLayoutMigrator.MigrateIfLegacyLayout(_dataDirectory) is { } moveError)
        {
            log.Warn("the store cannot be moved into the folder member; to wipe or copy this member, use the whole data directory",
                ("store", StorePath), ("error", moveError));
        }
    }

    // A failure is only a warning. If the leftovers block a later build, that build reports the error.
    private void RemoveStagedStore()
    {
        try
        {
            OfflineStoreCopy.DeleteFolder(_stagingPath);
            OfflineStoreCopy.DeleteFolder(_stagingPath + ".copies");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            log.Warn("cannot remove the files of an interrupted import of etcd's data", ("folder", _stagingPath), ("error", e.Message));
        }
    }

    private async Task RequireNoRunningEtcdPeerAsync(EtcdDirectory etcdDirectory)
    {
        if (settings.ForcesNewCluster)
            return;
        EtcdPeerDetector detector = new(certificates);
        EtcdMemberInfo[] otherMembers = [.. etcdDirectory.Members.Members.Where(member => member.Id != etcdDirectory.Log.NodeId)];
        string?[] etcdVersions = await Task.WhenAll(
            otherMembers.Select(other => detector.ProbeEtcdVersionAsync(other.PeerUrls[0]))).ConfigureAwait(false);
        for (int index = 0; index < otherMembers.Length; index++)
        {
            if (etcdVersions[index] is { } version)
            {
                throw new IOException(
                    $"member {otherMembers[index].Name} at {otherMembers[index].PeerUrls[0]} still runs as etcd {version}, "
                    + "and etcd and raftkv members cannot form one cluster; stop all members, then start all of them as raftkv.");
            }
        }
    }
}
