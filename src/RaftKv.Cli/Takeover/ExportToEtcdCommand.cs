using System.CommandLine;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Tools;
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

    public static Command Create(CommandOutputWriter output, ServerConnectionOptions server)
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
        Option<string> formatOption = CommandOutputWriter.FormatOption();
        Command command = new("export", "write data directories for etcd, to migrate back")
        {
            outputOption,
            dataDirOption,
            walDirOption,
            formatOption,
        };
        server.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            string folder = parsed.GetValue(outputOption)!;
            void ReportProgress(long done, long total) => output.ShowProgress("writing", done, total);
            (IReadOnlyList<string> directories, long revision) = parsed.GetValue(dataDirOption) is { } directory
                ? await ExportStoppedMemberAsync(
                    directory, parsed.GetValue(walDirOption), folder, ReportProgress, cancellationToken).ConfigureAwait(false)
                : await ExportRunningMemberAsync(
                    server.ConnectToSingleEndpoint(parsed), folder, ReportProgress, cancellationToken).ConfigureAwait(false);
            output.ReportWrittenDirectories(parsed.GetValue(formatOption)!, "Wrote", directories, revision, OldLogWarning);
        });
        return command;
    }

    // Opens the store as the server would, so that the export includes entries that are only in the log.
    private static async Task<(IReadOnlyList<string> Directories, long Revision)> ExportStoppedMemberAsync(
        string directory, string? walDirectory, string folder, Action<long, long> progress, CancellationToken cancellationToken)
    {
        if (DataDirectoryLayout.IsStore(directory))
        {
            throw new IOException($"{directory} is an application's data directory. To create directories for etcd, back up its store and run raftkv "
                + "snapshot restore.");
        }
        MemberIdentity identity = MemberIdentityFile.Read(directory)
            ?? throw new IOException($"{directory} holds no member: {MemberIdentityFile.Name} is missing. Specify a server's data directory.");
        if (EtcdFileChangeDetector.MayBeNewerThanStore(directory, null))
        {
            throw new IOException($"The etcd files in {directory} have changed since RaftKv imported them, and an export would lose the changes. To "
                + "import the changes, start raftkv serve on that directory first.");
        }
        await using KeyValueStore store = await OfflineStoreOpener.OpenAsync(
            directory, walDirectory, identity, cancellationToken).ConfigureAwait(false);
        return await EtcdExport.WriteAsync(store, folder, progress, cancellationToken).ConfigureAwait(false);
    }

    private static async Task<(IReadOnlyList<string> Directories, long Revision)> ExportRunningMemberAsync(
        EtcdConnection member, string folder, Action<long, long> progress, CancellationToken cancellationToken)
    {
        using EtcdConnection connection = member;
        ulong clusterId = (await connection.GetStatusAsync(cancellationToken).ConfigureAwait(false)).ClusterId;
        IReadOnlyList<EtcdMemberInfo> members = await connection.ListMembersAsync(cancellationToken).ConfigureAwait(false);
        string snapshotPath = $"{Path.TrimEndingDirectorySeparator(folder)}.{Guid.NewGuid():N}.snapshot";
        try
        {
            await using (FileStream file = OwnerOnlyFiles.Create(snapshotPath))
                await connection.SaveSnapshotAsync(file, null, cancellationToken).ConfigureAwait(false);
            using EtcdSnapshotFile snapshotFile = EtcdSnapshotFile.Open(snapshotPath, requiresDigest: true);
            return (EtcdFolders.Write(folder, clusterId, members, snapshotFile, progress), snapshotFile.Examine().Revision);
        }
        finally
        {
            RetryingFileOperations.Delete(snapshotPath);
        }
    }
}
