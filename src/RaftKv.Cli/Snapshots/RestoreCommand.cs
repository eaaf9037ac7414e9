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
internal sealed class RestoreCommand(ToolOutput output, BackupKeyFiles keys)
{
    // Prevents an overflow when the existing and future revisions are added.
    private const long BumpMax = long.MaxValue / 2;

    private readonly Argument<string> _file = new("file") { Description = "path or URL of an etcd snapshot, a backup, or a backup folder" };
    private readonly BackupFolder _backups = new();

    private readonly Option<string> _folder = new("--data-dir")
    {
        Description = "the data directory to create; for several members, the parent folder of their directories",
        Required = true,
    };

    private readonly Option<string?> _name = new("--name") { Description = "servers: create only this member's directory" };

    private readonly Option<string> _cluster = new("--initial-cluster")
    {
        Description = "servers: all members of the new cluster, name=url,name=url",
        DefaultValueFactory = _ => "default=http://localhost:2380",
    };

    private readonly Option<string> _token =
        new("--initial-cluster-token")
        {
            Description = "servers: distinguishes clusters that have the same URLs", DefaultValueFactory = _ => "etcd-cluster",
        };

    private readonly Option<string?> _log = new("--wal-dir")
    {
        Description = "servers: the empty --wal-dir that a single member will be started with",
    };

    // Accepted but unused, because --initial-cluster already has the URL.
    private readonly Option<string?> _own = new("--initial-advertise-peer-urls") { Hidden = true };

    private readonly Option<bool> _isEmbedded = new("--embedded") { Description = "create directories for an application instead of for servers" };

    private readonly Option<string> _clusterId =
        new("--cluster-id") { Description = "applications: their ClusterId", DefaultValueFactory = _ => new KeyValueStoreOptions().ClusterId };

    private readonly Option<string?> _members =
        new("--members") { Description = "applications: their Members, 1=host:port,2=host:port; by default, one member that others can join" };

    private readonly Option<long?> _nodeId = new("--node-id") { Description = "applications: create only this member's directory" };
    private readonly Option<bool> _skipsDigest = new("--skip-hash-check") { Description = "accept a copied database, which has no digest" };

    private readonly Option<long?> _bump = new("--bump-revision")
    {
        Description = "how far to raise the revision, so that no client sees a revision twice; "
            + $"for folders and applications, the default is {StoreRecovery.RevisionBump}",
    };

    private readonly Option<bool> _mark = new("--mark-compacted")
    {
        Description = "required with --bump-revision: marks the earlier history as compacted",
    };
    private readonly Option<string> _format = ToolOutput.Format();

    public Command Create()
    {
        Command command = new("restore", "create the data directories of a new cluster from a snapshot or a backup")
        {
            _file, _folder, _log, _name, _cluster, _token, _own, _isEmbedded, _clusterId, _members, _nodeId, _skipsDigest, _bump, _mark, _format,
        };
        _backups.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            RequireFittingFlags(parsed);
            using BackupSource source = BackupSource.Open(parsed.GetValue(_file)!, keys.Read(parsed), output, cancellationToken);
            if (!parsed.GetValue(_isEmbedded) && !source.IsFolder && parsed.GetValue(_bump) > 0 != parsed.GetValue(_mark))
                throw new SettingsException("--bump-revision and --mark-compacted must be given together");
            RestorePoint? point = _backups.Find(parsed, source, output, cancellationToken);
            try
            {
                (IReadOnlyList<string> directories, long? revision) = parsed.GetValue(_isEmbedded) ? ForApplications(parsed, source.Place, point)
                    : point is not null ? ForServers(parsed, point)
                    : (await ForServersAsync(parsed, source.Place, cancellationToken), null);
                output.ReportDirectories(parsed.GetValue(_format)!, "Restored", directories, revision, BackupFolder.Describe(point));
            }
            catch (RaftKvException failure) when (StoreBackupFile.IsOne(source.Place) && failure.InnerException is StorageCorruptException)
            {
                throw new IOException(
                    $"{UrlText.RedactOne(parsed.GetValue(_file)!)} is damaged ({failure.Message.TrimEnd('.')}). Use another backup; "
                    + "raftkv salvage copies what is readable.", failure);
            }
        });
        return keys.AddTo(command);
    }

    private void RequireFittingFlags(ParseResult parsed)
    {
        bool isEmbedded = parsed.GetValue(_isEmbedded);
        Option[] foreign = isEmbedded ? [_log, _name, _cluster, _token, _own] : [_clusterId, _members, _nodeId];
        if (Array.Find(foreign, option => parsed.GetResult(option) is { Implicit: false }) is { } given)
        {
            throw new SettingsException(isEmbedded
                ? $"{given.Name} is for servers; for an application, use --cluster-id, --members and --node-id"
                : $"{given.Name} is for applications; add --embedded");
        }
        if (parsed.GetValue(_bump) is < 0 or > BumpMax)
            throw new SettingsException($"--bump-revision must be 0 to {BumpMax}");
        if (parsed.GetValue(_nodeId) <= 0)
            throw new SettingsException("--node-id must be 1 or more");
    }

    private (EtcdMemberInfo[] All, EtcdMemberInfo? Self) ReadServers(ParseResult parsed)
    {
        EtcdMemberInfo[] members =
        [
            .. InitialClusterFlags.Parse(parsed.GetValue(_cluster)!).Select(member => new EtcdMemberInfo
            {
                Id = EtcdIds.Member(member.Value, parsed.GetValue(_token)!),
                Name = member.Key,
                PeerUrls = [.. member.Value],
            }),
        ];
        EtcdMemberInfo? self = parsed.GetValue(_name) is not { } one
            ? null
            : Array.Find(members, member => member.Name == one) ?? throw new SettingsException($"--initial-cluster has no member \"{one}\"");
        return (members, self);
    }

    private (IReadOnlyList<string> Directories, long? Revision) ForServers(ParseResult parsed, RestorePoint point)
    {
        (EtcdMemberInfo[] members, EtcdMemberInfo? self) = ReadServers(parsed);
        BackupFolder.RequireAllAtOnce(_name, self is not null && members.Length > 1);
        if (parsed.GetValue(_log) is { } log)
            RestoredLog.Plan(log, members.Length);
        string folder = parsed.GetValue(_folder)!;
        string[] directories = [.. members.Select(member => members.Length == 1 ? folder : Path.Combine(folder, member.Name))];
        if (Array.Find(directories, directory => DataLayout.HoldsMember(directory) || DataLayout.IsStore(directory)) is { } taken)
            throw new IOException($"{taken} holds the data of a member; specify a directory that does not exist yet.");
        long revision = 0;
        foreach ((EtcdMemberInfo member, string directory) in members.Zip(directories))
            revision = BackupFolder.MakeServer(directory, member, members, options => Restore(parsed, point, options));
        if (LogFolder.Of(folder, parsed.GetValue(_log)) is { } place)
            PrivateFiles.CreateDirectory(place);
        return (directories, revision);
    }

    private long Restore(ParseResult parsed, RestorePoint point, KeyValueStoreOptions options) =>
        point.Restore(options, parsed.GetValue(_bump) ?? StoreRecovery.RevisionBump, (done, total) => output.Progress("restoring", done, total));

    private async Task<IReadOnlyList<string>> ForServersAsync(ParseResult parsed, string file, CancellationToken cancellationToken)
    {
        string folder = parsed.GetValue(_folder)!;
        (EtcdMemberInfo[] members, EtcdMemberInfo? self) = ReadServers(parsed);
        RestoredLog? log = parsed.GetValue(_log) is { } place ? RestoredLog.Plan(place, self is null ? members.Length : 1) : null;
        ulong clusterId = EtcdIds.Cluster(members.Select(member => member.Id));
        using ConvertedBackup? converted = StoreBackupFile.IsOne(file) ? await ConvertedBackup.MakeAsync(file, cancellationToken) : null;
        using EtcdSnapshotFile snapshot = EtcdSnapshotFile.Open(
            converted?.Snapshot ?? file, !parsed.GetValue(_skipsDigest), parsed.GetValue(_bump) ?? 0,
            (done, total) => output.Progress("checking", done, total));
        void Tell(long done, long total) => output.Progress("restoring", done, total);
        IReadOnlyList<string> directories = self is null ? EtcdFolders.Write(folder, clusterId, members, snapshot, Tell) : [folder];
        if (self is not null)
            EtcdDirectoryWriter.Write(folder, clusterId, self.Id, members, snapshot, Tell);
        log?.TakeFrom(directories[0]);
        return directories;
    }

    private (IReadOnlyList<string> Directories, long? Revision) ForApplications(ParseResult parsed, string file, RestorePoint? point)
    {
        string folder = parsed.GetValue(_folder)!;
        long bump = parsed.GetValue(_bump) ?? StoreRecovery.RevisionBump;
        IReadOnlyDictionary<NodeId, EndPoint> members = ReadMembers(parsed.GetValue(_members) ?? "");
        NodeId[] made = parsed.GetValue(_nodeId) is { } one ? [new NodeId(one)] : members.Count > 0 ? [.. members.Keys.Order()] : [new NodeId(1)];
        if (members.Count > 0 && !members.ContainsKey(made[0]))
            throw new SettingsException($"--members has no member {made[0]}");
        string[] directories = [.. made.Select(member => made.Length == 1 ? folder : Path.Combine(folder, member.ToString()))];
        if (Array.Find(directories, DataLayout.HoldsMember) is { } taken)
            throw new IOException($"{taken} holds the data of a server; specify a directory that does not exist yet.");
        BackupFolder.RequireAllAtOnce(_nodeId, point is not null && made.Length < members.Count);
        bool isBackup = point is null && StoreBackupFile.IsOne(file);
        using EtcdSnapshotFile? snapshot = isBackup || point is not null
            ? null
            : EtcdSnapshotFile.Open(file, !parsed.GetValue(_skipsDigest), 0, (done, total) => output.Progress("checking", done, total));
        long revision = 0;
        for (int at = 0; at < made.Length; at++)
        {
            output.Progress("restoring", at, made.Length);
            KeyValueStoreOptions options = new()
            {
                DataDirectory = directories[at],
                ClusterId = parsed.GetValue(_clusterId)!,
                NodeId = made[at],
                Members = members,
                // Nothing listens during a restore, but options with members require a listen address.
                Listen = members.Count > 0 ? new IPEndPoint(IPAddress.Loopback, 0) : null,
            };
            using FileStream? backup = isBackup ? File.OpenRead(file) : null;
            revision = point is not null ? Restore(parsed, point, options)
                : backup is null ? EtcdTakeover.Restore(snapshot!, options, bump)
                : StoreRecovery.Restore(options, backup, bump);
        }
        output.Progress("restoring", made.Length, made.Length);
        return (directories, revision);
    }

    private static IReadOnlyDictionary<NodeId, EndPoint> ReadMembers(string given)
    {
        try
        {
            return MemberEndPoint.ParseMembers(given);
        }
        catch (FormatException wrong)
        {
            throw new SettingsException($"--members cannot be read: {wrong.Message}");
        }
    }
}
