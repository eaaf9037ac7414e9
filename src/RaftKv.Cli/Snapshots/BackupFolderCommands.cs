using System.CommandLine;
using System.Globalization;
using System.Net;
using System.Text.Json.Nodes;
using RaftKv.Backups;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Tools;
using RaftKv.Encryption;
using RaftKv.Etcd;
using RaftKv.EtcdFiles.Members;
using RaftKv.Node;
using RaftKv.Raft;
using Command = System.CommandLine.Command;

namespace RaftKv.Cli.Snapshots;

/// <summary>The parts of <c>raftkv snapshot</c> that handle a cluster's backup folder.</summary>
internal sealed class BackupFolderCommands
{
    private readonly Option<long?> _revisionOption = new("--revision") { Description = "folders: the revision to restore; default the latest" };
    private readonly Option<string?> _timeOption = new("--time")
    {
        Description = "folders: restore the last state that was saved by this time, such as 2026-03-01T12:00:00Z",
    };
    private readonly Option<string?> _historyIdOption = new("--history")
    {
        Description = "folders: which cluster to restore, if the folder has backups of several",
    };

    private readonly Option<bool> _allowPlainFilesOption = new("--allow-plain-files")
    {
        Description = "restore files that are not encrypted, although there is an encryption key",
    };

    /// <summary>Verifies every file, and reports the revisions that can be restored.</summary>
    /// <exception cref="IOException">There is no backup, or a file is damaged or missing.</exception>
    public static void Verify(BackupSource source, string format, CommandOutputWriter output, CancellationToken cancellationToken)
    {
        string folder = source.PathOrUrl;
        BackupReport report = BackupReport.Examine(
            BackupSource.CreateReader(BackupReader.ResolveTarget(folder, null), output, cancellationToken).WithAdditionalKeys(source.KeyRing),
            (done, total) => output.ShowProgress("checking", done, total));
        JsonObject summary = new()
        {
            ["restorable"] = new JsonArray([.. report.Ranges.Select(range => new JsonObject
            {
                ["history"] = range.History,
                ["firstRevision"] = range.FirstRevision,
                ["firstTime"] = FormatTime(range.FirstTime),
                ["lastRevision"] = range.LastRevision,
                ["lastTime"] = FormatTime(range.LastTime),
            })]),
            ["defects"] = new JsonArray([.. report.Defects.Select(defect => JsonValue.Create(defect))]),
        };
        output.WriteJsonOrLines(format, summary, report.Ranges.Select(range => $"History {range.History}: revisions {range.FirstRevision} to "
            + $"{range.LastRevision}, saved from {FormatTime(range.FirstTime)} to {FormatTime(range.LastTime)}").Concat(report.Defects));
        if (report.Ranges.Count == 0)
            throw new IOException(
                $"{UrlRedactor.RedactAllUrls(folder)} is a directory, but it holds no backup to restore. Specify another folder or a snapshot file.");
        if (report.Defects.Count > 0)
        {
            throw new IOException(
                $"{UrlRedactor.RedactAllUrls(folder)} has missing files, damaged files, or files that need another encryption key. "
                + "The listed revisions can be restored without those files.");
        }
    }

    public static string? DescribeRestorePoint(RestorePoint? point) =>
        point is null ? null : $"The content is that of revision {point.Revision}, saved at {FormatTime(point.Time)}. {point.Warning}".TrimEnd();

    /// <summary>
    /// Refuses to restore only one of several members. The folder may change before the next member is restored, so the members' states could differ.
    /// </summary>
    public static void RejectSingleMemberRestore(Option memberOption, bool isOneOfSeveralMembers)
    {
        if (isOneOfSeveralMembers)
        {
            throw new SettingsException("a backup folder must be restored for all members at once, or their data could differ; remove "
                + $"{memberOption.Name} and copy each directory to its machine, or start the members with empty directories and the restore setting");
        }
    }

    /// <summary>Creates a server's data directory with a restored store.</summary>
    /// <param name="directory">The data directory.</param>
    /// <param name="self">The member that owns the directory.</param>
    /// <param name="members">All initial members.</param>
    /// <param name="restoreStore">Creates the store, and returns its revision.</param>
    public static long CreateServerDirectory(
        string directory, EtcdMemberInfo self, EtcdMemberInfo[] members, Func<KeyValueStoreOptions, long> restoreStore)
    {
        MemberIdentity identity = new(
            MemberIdentityResolver.InitialClusterName,
            EtcdIds.Node(self.Id).Value,
            false,
            members.ToDictionary(
                member => EtcdIds.Node(member.Id).Value, member => MemberEndPoint.Format(EtcdUrlParser.ToDialAddress(member.PeerUrls[0]))))
        {
            FounderUrls = members.ToDictionary(member => member.Id, member => member.PeerUrls.ToArray()),
        };
        string storePath = DataDirectoryLayout.StandardStorePath(directory);
        long revision = restoreStore(new KeyValueStoreOptions
        {
            DataDirectory = storePath,
            ClusterId = identity.StoreName,
            NodeId = new NodeId(identity.NodeId),
            Members = identity.GetInitialAddresses(),
            // Nothing listens during a restore, but options with members require a listen address.
            Listen = new IPEndPoint(IPAddress.Loopback, 0),
        });
        MemberIdentityFile.WriteToStoreDirectory(storePath, identity);
        return revision;
    }

    public void AddOptionsTo(Command command)
    {
        command.Add(_revisionOption);
        command.Add(_timeOption);
        command.Add(_historyIdOption);
        command.Add(_allowPlainFilesOption);
    }

    /// <summary>Finds the restore point that the options select. Returns null if the source is a file.</summary>
    public RestorePoint? FindRestorePoint(ParseResult parsed, BackupSource source, CommandOutputWriter output, CancellationToken cancellationToken)
    {
        bool allowsPlainFiles = parsed.GetValue(_allowPlainFilesOption);
        if (!source.IsFolder)
        {
            if (source.IsUntrustedFile && !allowsPlainFiles)
                throw new IOException($"The file {BackupKeyRing.DescribePlainFile($"add {_allowPlainFilesOption.Name}")}.");
            return Array.Find<Option>(
                [_revisionOption, _timeOption, _historyIdOption], option => parsed.GetResult(option) is not null) is { } specifiedOption
                ? throw new SettingsException(
                    $"{specifiedOption.Name} applies only to a backup folder, but {source.PathOrUrl} is not a backup folder; remove the option")
                : null;
        }
        if (parsed.GetValue(_revisionOption) <= 0)
            throw new SettingsException("--revision must be 1 or more");
        if (parsed.GetValue(_revisionOption) is not null && parsed.GetValue(_timeOption) is not null)
            throw new SettingsException("give either --revision or --time, not both");
        RestoreOptions options = new()
        {
            Folder = source.PathOrUrl,
            Revision = parsed.GetValue(_revisionOption) ?? 0,
            Time = FlagValues.ParseTimestamp(_timeOption.Name, parsed.GetValue(_timeOption)),
            History = parsed.GetValue(_historyIdOption),
            AllowsPlainFiles = allowsPlainFiles,
        };
        return RestorePoint.Find(options, TimeProvider.System, BackupSource.CreateProgressReporter(output), source.KeyRing, cancellationToken);
    }

    private static string FormatTime(DateTimeOffset time) => time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);
}
