using System.CommandLine;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Tools;
using RaftKv.Encryption;
using RaftKv.Etcd.Clients;
using RaftKv.Etcd.Takeover;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Members;
using RaftKv.EtcdFiles.Snapshots;

namespace RaftKv.Cli.Takeover;

/// <summary><c>raftkv export</c>: writes etcd data directories with the same members, keys, revisions and hash.</summary>
internal static class ExportToEtcdCommand
{
    private const string OldLogWarning =
        "If etcd has a --wal-dir, remove the files *.wal in it and move those of member/wal there, or etcd replays its old log.";

    public static Command Create(CommandOutputWriter output, ServerConnectionOptions serverOptions)
    {
        Option<string> outputOption = new("--output")
        {
            Description = "the data directory to write; for several members, the parent folder of their directories",
            Required = true,
        };
        Option<string?> dataDirOption = new("--data-dir")
        {
            Description = "the data directory of a stopped member; by default, the data comes from a running member",
        };
        Option<string?> walDirOption = WalDirectoryLocator.CreateOption();
        Option<string> formatOption = CommandOutputWriter.CreateFormatOption();
        Command command = new("export", "write data directories for etcd, to migrate back")
        {
            outputOption,
            dataDirOption,
            walDirOption,
            formatOption,
        };
        serverOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            string outputFolder = parsed.GetValue(outputOption)!;
            void ReportProgress(long done, long total) => output.ShowProgress("writing", done, total);
            (IReadOnlyList<string> directories, long revision) = parsed.GetValue(dataDirOption) is { } dataDirectory
                ? await ExportStoppedMemberAsync(
                    dataDirectory, parsed.GetValue(walDirOption), outputFolder, ReportProgress, cancellationToken).ConfigureAwait(false)
                : await ExportRunningMemberAsync(
                    serverOptions.ConnectToSingleEndpoint(parsed), outputFolder, ReportProgress, cancellationToken).ConfigureAwait(false);
            output.ReportWrittenDirectories(parsed.GetValue(formatOption)!, "Wrote", directories, revision, OldLogWarning);
        });
        return command;
    }

    // Opens the store as the server would, so that the export includes entries that are only in the log.
    private static async Task<(IReadOnlyList<string> Directories, long Revision)> ExportStoppedMemberAsync(
        string dataDirectory, string? walDirectory, string outputFolder, Action<long, long> progress, CancellationToken cancellationToken)
    {
        if (DataDirectoryLayout.IsStoreDirectory(dataDirectory))
        {
            throw new IOException(
                $"{dataDirectory} is an application's data directory. To create directories for etcd, back up its store and run raftkv "
                + "snapshot restore.");
        }
        MemberIdentity identity = MemberIdentityFile.Read(dataDirectory)
            ?? throw new IOException($"{dataDirectory} holds no member: {MemberIdentityFile.Name} is missing. Specify a server's data directory.");
        if (EtcdFileChangeDetector.MayBeNewerThanStore(dataDirectory, null))
        {
            throw new IOException(
                $"The etcd files in {dataDirectory} have changed since RaftKv imported them, and an export would lose the changes. To "
                + "import the changes, start raftkv serve on that directory first.");
        }
        // Opening the store would begin to repair it, and create what is missing.
        using (OfflineMemberFiles files = OfflineMemberFiles.Open(dataDirectory, static () => BackupKeyRing.None))
        {
            if (files.DescribeLostFiles(walDirectory) is { } defect)
                throw new IOException(defect);
        }
        await using KeyValueStore store = await OfflineStoreOpener.OpenAsync(
            dataDirectory, walDirectory, identity, cancellationToken).ConfigureAwait(false);
        return await EtcdExport.WriteAsync(store, outputFolder, progress, cancellationToken).ConfigureAwait(false);
    }

    private static async Task<(IReadOnlyList<string> Directories, long Revision)> ExportRunningMemberAsync(
        EtcdConnection memberConnection, string outputFolder, Action<long, long> progress, CancellationToken cancellationToken)
    {
        using EtcdConnection connection = memberConnection;
        ulong clusterId = (await connection.GetStatusAsync(cancellationToken).ConfigureAwait(false)).ClusterId;
        IReadOnlyList<EtcdMemberInfo> members = await connection.ListMembersAsync(cancellationToken).ConfigureAwait(false);
        // The download lies beside the output folder, which must be empty, because the system's temporary folder is often small.
        string outputPath = Path.TrimEndingDirectorySeparator(Path.GetFullPath(outputFolder));
        await using FileStream download = OwnerOnlyFiles.CreateTemporary(Path.GetDirectoryName(outputPath) ?? outputPath, "snapshot");
        await connection.SaveSnapshotAsync(download, null, cancellationToken).ConfigureAwait(false);
        using EtcdSnapshotFile snapshotFile = EtcdSnapshotFile.Open(download);
        // An election may have happened during the download.
        ulong term = (await connection.GetStatusAsync(cancellationToken).ConfigureAwait(false)).Term;
        return (EtcdFolders.Write(outputFolder, clusterId, members, snapshotFile, term, progress), snapshotFile.Examine().Revision);
    }
}
