using System.CommandLine;
using System.Net;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Tools;
using RaftKv.Etcd;
using RaftKv.Etcd.Takeover;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Members;
using RaftKv.EtcdFiles.Snapshots;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage;
using Command = System.CommandLine.Command;

namespace RaftKv.Cli.Snapshots;

/// <summary><c>raftkv snapshot restore</c>: creates data directories for servers or applications from an etcd snapshot or from backups.</summary>
internal sealed class RestoreCommand(CommandOutputWriter output, BackupKeyFileOptions keyFileOptions)
{
    // Prevents an overflow when the existing and future revisions are added.
    private const long RevisionBumpMax = long.MaxValue / 2;

    private readonly Argument<string> _fileArgument = new("file") { Description = "path or URL of an etcd snapshot, a backup, or a backup folder" };
    private readonly BackupFolderCommands _backupFolderCommands = new();

    private readonly Option<string> _dataDirectoryOption = new("--data-dir")
    {
        Description = "the data directory to create; for several members, the parent folder of their directories",
        Required = true,
    };

    private readonly Option<string?> _nameOption = new("--name") { Description = "servers: create only this member's directory" };

    private readonly Option<string> _initialClusterOption = new("--initial-cluster")
    {
        Description = "servers: all members of the new cluster, name=url,name=url",
        DefaultValueFactory = _ => "default=http://localhost:2380",
    };

    private readonly Option<string> _clusterTokenOption =
        new("--initial-cluster-token")
        {
            Description = "servers: distinguishes clusters that have the same URLs", DefaultValueFactory = _ => "etcd-cluster",
        };

    private readonly Option<string?> _walDirectoryOption = new("--wal-dir")
    {
        Description = "servers: the empty --wal-dir that a single member will be started with",
    };

    // Accepted but unused, because --initial-cluster already has the URL.
    private readonly Option<string?> _advertiseUrlsOption = new("--initial-advertise-peer-urls") { Hidden = true };

    private readonly Option<bool> _embeddedOption = new("--embedded")
    {
        Description = "create directories for an application instead of for servers",
    };

    private readonly Option<string> _clusterIdOption =
        new("--cluster-id") { Description = "applications: their ClusterId", DefaultValueFactory = _ => new KeyValueStoreOptions().ClusterId };

    private readonly Option<string?> _membersOption =
        new("--members") { Description = "applications: their Members, 1=host:port,2=host:port; by default, one member that others can join" };

    private readonly Option<long?> _nodeIdOption = new("--node-id") { Description = "applications: create only this member's directory" };
    private readonly Option<bool> _skipHashCheckOption = new("--skip-hash-check") { Description = "accept a copied database, which has no digest" };

    private readonly Option<long?> _revisionBumpOption = new("--bump-revision")
    {
        Description = $"how far to raise the revision, so that no client sees a revision twice; default {StoreRecovery.RevisionBump}, "
            + "and more with the backup's age unless --name or --node-id is given; 0 keeps the revision and the history, as etcd does",
    };

    private readonly Option<bool> _markCompactedOption = new("--mark-compacted")
    {
        Description = "required with --bump-revision: marks the earlier history as compacted",
    };
    private readonly Option<string> _formatOption = CommandOutputWriter.CreateFormatOption();

    // Chosen once, because it depends on the time and all members need the same.
    private long _revisionBump;

    public Command Create()
    {
        Command command = new("restore", "create the data directories of a new cluster from a snapshot or a backup")
        {
            _fileArgument, _dataDirectoryOption, _walDirectoryOption, _nameOption, _initialClusterOption, _clusterTokenOption, _advertiseUrlsOption,
            _embeddedOption, _clusterIdOption, _membersOption, _nodeIdOption,
            _skipHashCheckOption, _revisionBumpOption,
            _markCompactedOption, _formatOption,
        };
        _backupFolderCommands.AddOptionsTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            ValidateFlags(parsed);
            using BackupSource source = BackupSource.Open(
                parsed.GetValue(_fileArgument)!, keyFileOptions.ReadKeys(parsed), output, cancellationToken);
            if (!parsed.GetValue(_embeddedOption) && !source.IsFolder
                && parsed.GetValue(_revisionBumpOption) is { } bump && bump > 0 != parsed.GetValue(_markCompactedOption))
                throw new SettingsException("--bump-revision and --mark-compacted must be given together");
            RestorePoint? restorePoint = _backupFolderCommands.FindRestorePoint(parsed, source, output, cancellationToken);
            _revisionBump = ChooseRevisionBump(parsed, restorePoint);
            try
            {
                (IReadOnlyList<string> directories, long? revision) = parsed.GetValue(_embeddedOption)
                    ? RestoreEmbeddedMembers(parsed, source.PathOrUrl, restorePoint)
                    : restorePoint is not null ? RestoreServersFromBackupFolder(parsed, restorePoint)
                    : (await RestoreServersFromFileAsync(parsed, source.PathOrUrl, cancellationToken), null);
                output.ReportWrittenDirectories(
                    parsed.GetValue(_formatOption)!, "Restored", directories, revision, BackupFolderCommands.DescribeRestorePoint(restorePoint));
            }
            catch (RaftKvException failure) when (BackupFileDirectoryAdapter.IsStoreBackup(source.PathOrUrl)
                && failure.InnerException is StorageCorruptException)
            {
                throw new IOException(
                    $"{UrlRedactor.RedactUrl(parsed.GetValue(_fileArgument)!)} is damaged ({failure.Message.TrimEnd('.')}). Use another backup; "
                    + "if you have none, run raftkv salvage to recover the readable data.", failure);
            }
        });
        return keyFileOptions.AddTo(command);
    }

    // Members that are restored by separate runs must begin at the same revision.
    private long ChooseRevisionBump(ParseResult parsed, RestorePoint? restorePoint) => parsed.GetValue(_revisionBumpOption)
        ?? (parsed.GetValue(_nameOption) is null && parsed.GetValue(_nodeIdOption) is null
            ? RevisionBumpPolicy.ForAge(restorePoint, TimeProvider.System.GetUtcNow())
            : StoreRecovery.RevisionBump);

    private void ValidateFlags(ParseResult parsed)
    {
        bool isEmbedded = parsed.GetValue(_embeddedOption);
        Option[] inapplicableOptions = isEmbedded
            ? [_walDirectoryOption, _nameOption, _initialClusterOption, _clusterTokenOption, _advertiseUrlsOption]
            : [_clusterIdOption, _membersOption, _nodeIdOption];
        if (Array.Find(inapplicableOptions, option => parsed.GetResult(option) is { Implicit: false }) is { } specifiedOption)
        {
            throw new SettingsException(isEmbedded
                ? $"{specifiedOption.Name} is for servers; for an application, use --cluster-id, --members and --node-id"
                : $"{specifiedOption.Name} applies only when restoring an embedded store; add --embedded");
        }
        if (parsed.GetValue(_revisionBumpOption) is < 0 or > RevisionBumpMax)
            throw new SettingsException($"--bump-revision must be between 0 and {RevisionBumpMax}");
        if (parsed.GetValue(_nodeIdOption) <= 0)
            throw new SettingsException("--node-id must be 1 or more");
    }

    private (EtcdMemberInfo[] All, EtcdMemberInfo? Self) ParseServerMembers(ParseResult parsed)
    {
        EtcdMemberInfo[] members =
        [
            .. InitialClusterFlags.ParsePeerUrlsByName(parsed.GetValue(_initialClusterOption)!).Select(member => new EtcdMemberInfo
            {
                Id = EtcdIds.Member(member.Value, parsed.GetValue(_clusterTokenOption)!),
                Name = member.Key,
                PeerUrls = [.. member.Value],
            }),
        ];
        EtcdMemberInfo? selectedMember = parsed.GetValue(_nameOption) is not { } name
            ? null
            : Array.Find(members, member => member.Name == name) ?? throw new SettingsException($"--initial-cluster has no member \"{name}\"");
        return (members, selectedMember);
    }

    private (IReadOnlyList<string> Directories, long? Revision) RestoreServersFromBackupFolder(ParseResult parsed, RestorePoint restorePoint)
    {
        (EtcdMemberInfo[] members, EtcdMemberInfo? selectedMember) = ParseServerMembers(parsed);
        BackupFolderCommands.RejectSingleMemberRestore(_nameOption, selectedMember is not null && members.Length > 1);
        RestoredWalMover.Create(parsed.GetValue(_walDirectoryOption), members.Length)?.RequireEmpty();
        string folder = parsed.GetValue(_dataDirectoryOption)!;
        string[] directories = [.. members.Select(member => members.Length == 1 ? folder : Path.Combine(folder, member.Name))];
        long revision = 0;
        RestoredStoreDirectories.WriteServers(folder, directories, () =>
        {
            foreach ((EtcdMemberInfo member, string directory) in members.Zip(directories))
                revision = BackupFolderCommands.CreateServerDirectory(
                    directory, member, members, options => RestoreStoreFromBackupFolder(restorePoint, options));
            if (WalDirectoryLocator.GetLogSubfolderPath(folder, parsed.GetValue(_walDirectoryOption)) is { } logPath)
                OwnerOnlyFiles.CreateDirectory(logPath);
        });
        return (directories, revision);
    }

    private long RestoreStoreFromBackupFolder(RestorePoint restorePoint, KeyValueStoreOptions options) => restorePoint.Restore(
        options, _revisionBump, (done, total) => output.ShowProgress("restoring", done, total));

    private async Task<IReadOnlyList<string>> RestoreServersFromFileAsync(ParseResult parsed, string file, CancellationToken cancellationToken)
    {
        string folder = parsed.GetValue(_dataDirectoryOption)!;
        (EtcdMemberInfo[] members, EtcdMemberInfo? selectedMember) = ParseServerMembers(parsed);
        string? walDirectory = parsed.GetValue(_walDirectoryOption);
        selectedMember ??= members is [var soleMember] ? soleMember : null;
        RestoredWalMover? walMover = RestoredWalMover.Create(walDirectory, selectedMember is null ? members.Length : 1);
        ulong clusterId = EtcdIds.Cluster(members.Select(member => member.Id));
        using TemporaryEtcdSnapshot? convertedSnapshot = BackupFileDirectoryAdapter.IsStoreBackup(file)
            ? await TemporaryEtcdSnapshot.CreateAsync(file, cancellationToken)
            : null;
        using EtcdSnapshotFile etcdSnapshot = EtcdSnapshotFile.Open(
            convertedSnapshot?.SnapshotPath ?? file, !parsed.GetValue(_skipHashCheckOption), _revisionBump,
            (done, total) => output.ShowProgress("checking", done, total));
        void ReportProgress(long done, long total) => output.ShowProgress("restoring", done, total);
        if (selectedMember is null)
            return EtcdFolders.Write(folder, clusterId, members, etcdSnapshot, ReportProgress);
        void RequireEmpty(string directory)
        {
            walMover?.RequireEmpty();
            EtcdDirectoryWriter.RequireEmpty(directory);
        }
        UnfinishedDirectories.Write(folder, [folder], directory => EtcdDirectoryWriter.RevertIfUnused(directory, walDirectory), RequireEmpty, () =>
        {
            EtcdDirectoryWriter.Write(folder, clusterId, selectedMember.Id, members, etcdSnapshot, ReportProgress);
            walMover?.MoveFrom(folder);
        });
        return [folder];
    }

    private (IReadOnlyList<string> Directories, long? Revision) RestoreEmbeddedMembers(ParseResult parsed, string file, RestorePoint? restorePoint)
    {
        string folder = parsed.GetValue(_dataDirectoryOption)!;
        IReadOnlyDictionary<NodeId, EndPoint> members = ParseEmbeddedMembers(parsed.GetValue(_membersOption) ?? "");
        NodeId[] nodeIds = parsed.GetValue(_nodeIdOption) is { } nodeId
            ? [new NodeId(nodeId)]
            : members.Count > 0 ? [.. members.Keys.Order()] : [new NodeId(1)];
        if (members.Count > 0 && !members.ContainsKey(nodeIds[0]))
            throw new SettingsException($"--members has no member {nodeIds[0]}");
        string[] directories = [.. nodeIds.Select(member => nodeIds.Length == 1 ? folder : Path.Combine(folder, member.ToString()))];
        if (Array.Find(directories, DataDirectoryLayout.ContainsMemberData) is { } occupiedDirectory)
            throw new IOException($"{occupiedDirectory} holds the data of a server; specify a directory that does not exist yet.");
        BackupFolderCommands.RejectSingleMemberRestore(_nodeIdOption, restorePoint is not null && nodeIds.Length < members.Count);
        bool isStoreBackupFile = restorePoint is null && BackupFileDirectoryAdapter.IsStoreBackup(file);
        using EtcdSnapshotFile? etcdSnapshot = isStoreBackupFile || restorePoint is not null
            ? null
            : EtcdSnapshotFile.Open(file, !parsed.GetValue(_skipHashCheckOption), 0, (done, total) => output.ShowProgress("checking", done, total));
        long revision = 0;
        RestoredStoreDirectories.WriteApplications(folder, directories, index =>
        {
            output.ShowProgress("restoring", index, nodeIds.Length);
            KeyValueStoreOptions options = new()
            {
                DataDirectory = directories[index],
                ClusterId = parsed.GetValue(_clusterIdOption)!,
                NodeId = nodeIds[index],
                Members = members,
                // Nothing listens during a restore, but options with members require a listen address.
                Listen = members.Count > 0 ? new IPEndPoint(IPAddress.Loopback, 0) : null,
            };
            using FileStream? backup = isStoreBackupFile ? File.OpenRead(file) : null;
            revision = restorePoint is not null ? RestoreStoreFromBackupFolder(restorePoint, options)
                : backup is null ? EtcdTakeover.Restore(etcdSnapshot!, options, _revisionBump)
                : StoreRecovery.Restore(options, backup, _revisionBump);
        });
        output.ShowProgress("restoring", nodeIds.Length, nodeIds.Length);
        return (directories, revision);
    }

    private static IReadOnlyDictionary<NodeId, EndPoint> ParseEmbeddedMembers(string text)
    {
        try
        {
            return MemberEndPoint.ParseMembers(text);
        }
        catch (FormatException error)
        {
            throw new SettingsException($"--members cannot be read: {error.Message}");
        }
    }
}
