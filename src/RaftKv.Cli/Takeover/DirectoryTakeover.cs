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
internal sealed class DirectoryTakeover(ServerSettings settings, ICertificateSource? certificates, JsonLog log)
{
    private readonly string _data = settings.DataDirectory;
    private readonly string _etcd = DataLayout.Member(settings.DataDirectory);
    private readonly string _staged = DataLayout.InnerStore(settings.DataDirectory) + ".new";

    private string Store => DataLayout.Store(_data);

    /// <summary>Takes over the files from an etcd or a restore, unless the store is newer.</summary>
    /// <exception cref="IOException">The files cannot be taken over, and were not changed. The message gives the reason.</exception>
    public async Task RunAsync()
    {
        try
        {
            RequireServerDirectory();
            LayoutMigration.Prepare(_data);
            if (!DataLayout.IsStore(Store) ? EtcdDirectory.Exists(_data) : !IsStoreAhead())
                await TakeOverAsync().ConfigureAwait(false);
            Migrate();
        }
        catch (StorageException e)
        {
            throw new IOException(e.Message, e);
        }
    }

    // Catches a wrong --data-dir. Otherwise an empty member would be bootstrapped next to the intended data.
    private void RequireServerDirectory()
    {
        if (DataLayout.ContainsMember(_data))
            return;
        if (DataLayout.IsStore(_data))
        {
            throw new IOException(
                $"{_data} is an application's data directory, not a server's; "
                + "specify the server's data directory, or create one from a backup with raftkv snapshot restore.");
        }
        if (Path.Combine(_data, settings.Name) is var memberDirectory && DataLayout.ContainsMember(memberDirectory))
            throw new IOException($"{_data} holds no member, but {memberDirectory} does; use that as --data-dir.");
    }

    private bool IsStoreAhead()
    {
        if (!File.Exists(DataLayout.EtcdDatabase(_data)))
        {
            EtcdOrigin.Delete(Store);
            return true;
        }
        if (MemberIdentityFile.Read(_data) is null)
        {
            throw new IOException(
                $"{Store} holds a member's data, but {MemberIdentityFile.Name} is missing; restore that file, or remove that store folder to import "
                + $"etcd's data in {_etcd} again.");
        }
        if (EtcdFilesCheck.MatchOrigin(_data, settings.LogDirectory) is not { } origin)
            return false;
        if (origin != EtcdOrigin.Read(Store))
            origin.Write(Store);
        return true;
    }

    private async Task TakeOverAsync()
    {
        using EtcdDirectory source = EtcdDirectory.Open(_data, settings.LogDirectory);
        LayoutMigration.RequireStopped(Store);
        await RequireNoEtcdAsync(source).ConfigureAwait(false);
        log.Info("taking over the data of an etcd", ("data-dir", _data), ("member-id", $"{source.Log.NodeId:x}"),
            ("cluster-id", $"{source.Log.ClusterId:x}"), ("last-entry", (long)source.Log.LastIndex));
        try
        {
            (EtcdOrigin files, EtcdSummary summary) = Build(source);
            if (DataLayout.IsStore(Store) && EtcdOrigin.Read(Store) is var recorded && !await SupersedesAsync(files, recorded).ConfigureAwait(false))
            {
                log.Warn("etcd has run on this directory and changed nothing; the store is served as it was", ("etcd-files", _etcd));
                (files with { State = recorded?.State }).Write(Store);
                return;
            }
            TakeoverStoreBuilder.RequireQuota(summary, settings.QuotaBytes, settings.ActivatesFormats);
            Migrate();
            if (Directory.Exists(Store))
                SetAside();
            MakeLogFolder();
            PrivateFiles.Move(_staged, DataLayout.InnerStore(_data));
            log.Info("took over the data of an etcd; its files stay until raftkv discard-etcd removes them", ("etcd-files", _etcd));
        }
        finally
        {
            RemoveStaged();
        }
    }

    private (EtcdOrigin Files, EtcdSummary Summary) Build(EtcdDirectory source)
    {
        try
        {
            RemoveStaged();
            EtcdSummary summary = TakeoverStoreBuilder.Build(
                source, _staged, settings.Peers.Listen[0], settings.LeaseTimeMin, settings.ActivatesFormats,
                count => log.Info("taking over versions of keys", ("count", count)));
            EtcdOrigin origin = EtcdOrigin.Capture(_data, EtcdOrigin.BackupOf(source), StateSummary.Of(summary));
            origin.Write(_staged);
            return (origin, summary);
        }
        catch (Exception e) when (e is RaftKvException or UnauthorizedAccessException || (e is IOException and not EtcdFileException))
        {
            throw new IOException(
                $"etcd's data cannot be converted in {_data} ({e.Message.TrimEnd('.')}); make sure that the directory is writable and has as much "
                + "free space as the database takes, and start again. The files of etcd were not changed.", e);
        }
    }

    // A newly restored backup always replaces the store. Files that etcd has run on replace it only if no write is lost.
    private async Task<bool> SupersedesAsync(EtcdOrigin files, EtcdOrigin? recorded)
    {
        if (files.Backup is not null)
            return files.Backup != recorded?.Backup;
        await using OfflineStoreCopy storeCopy =
            await OfflineStoreCopy.OpenAsync(Store, settings.LogDirectory, Path.Combine(_staged + ".copies", "ours")).ConfigureAwait(false);
        if (storeCopy.State == recorded?.State)
            return true;
        if (files.State == recorded?.State || files.State!.IsEmpty())
            return false;
        await using OfflineStoreCopy etcdCopy =
            await OfflineStoreCopy.OpenAsync(_staged, null, Path.Combine(_staged + ".copies", "theirs")).ConfigureAwait(false);
        if (await etcdCopy.IsContinuationOfAsync(storeCopy).ConfigureAwait(false))
            return true;
        string logHint = LogFolder.GetPath(_data, settings.LogDirectory) is { } folder && Directory.Exists(folder)
            ? $" and its log {folder} out of {settings.LogDirectory}"
            : "";
        string flag = settings.LogDirectory is null ? "" : $" --wal-dir={settings.LogDirectory}";
        return await storeCopy.IsContinuationOfAsync(etcdCopy).ConfigureAwait(false) ? false : throw new IOException(
            $"both etcd and raftkv have written in {_data}, and their changes cannot be merged: etcd is at revision {etcdCopy.State.Revision}, "
                + $"raftkv at {storeCopy.State.Revision}. Make the same choice on all members. To keep etcd's data, move {Store} out of "
                + $"{_data}{logHint}; to keep raftkv's data, run raftkv discard-etcd --force --data-dir={_data}{flag}. Nothing was changed.");
    }

    // The old store becomes a data directory of its own, so that a server can still be started on it.
    private void SetAside()
    {
        string time = TimeProvider.System.GetUtcNow().ToString("yyyyMMdd'T'HHmmss.fff'Z'", CultureInfo.InvariantCulture);
        string archivePath = Path.Combine(_data, RollbackCopies.Superseded, time);
        PrivateFiles.CreateDirectory(DataLayout.Member(archivePath));
        PrivateFiles.Move(Store, DataLayout.InnerStore(archivePath));
        log.Warn("the files of etcd are newer than the store, which is set aside; remove it when it is not needed", ("set-aside", archivePath));
        if (LogFolder.GetPath(_data, settings.LogDirectory) is { } folder && Directory.Exists(folder))
            log.Warn("its log is set aside too", ("wal-dir", LogFolder.SetAside(folder, time)));
    }

    // The new store is built with its log inside. When it starts, it moves the log into this folder.
    private void MakeLogFolder()
    {
        if (LogFolder.GetPath(_data, settings.LogDirectory) is not { } folder)
            return;
        try
        {
            PrivateFiles.CreateDirectory(folder);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            log.Warn("cannot make a folder for the log in --wal-dir", ("folder", folder), ("error", e.Message));
        }
    }

    private void Migrate()
    {
        if (LayoutMigration.Run(_data) is { } moveError)
        {
            log.Warn("the store cannot be moved into the folder member; to wipe or copy this member, use the whole data directory",
                ("store", Store), ("error", moveError));
        }
    }

    // A failure is only a warning. If the leftovers block a later build, that build reports the error.
    private void RemoveStaged()
    {
        try
        {
            OfflineStoreCopy.Remove(_staged);
            OfflineStoreCopy.Remove(_staged + ".copies");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            log.Warn("cannot remove the files of an interrupted import of etcd's data", ("folder", _staged), ("error", e.Message));
        }
    }

    private async Task RequireNoEtcdAsync(EtcdDirectory source)
    {
        if (settings.ForcesNewCluster)
            return;
        EtcdPeerDetector peers = new(certificates);
        EtcdMemberInfo[] others = [.. source.Members.Members.Where(member => member.Id != source.Log.NodeId)];
        string?[] versions = await Task.WhenAll(others.Select(other => peers.FindVersionAsync(other.PeerUrls[0]))).ConfigureAwait(false);
        for (int index = 0; index < others.Length; index++)
        {
            if (versions[index] is { } version)
            {
                throw new IOException(
                    $"member {others[index].Name} at {others[index].PeerUrls[0]} still runs as etcd {version}, "
                    + "and etcd and raftkv members cannot form one cluster; stop all members, then start all of them as raftkv.");
            }
        }
    }
}
