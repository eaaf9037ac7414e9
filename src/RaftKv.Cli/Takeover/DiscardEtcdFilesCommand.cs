using System.CommandLine;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Nodes;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Tools;
using RaftKv.Encryption;
using RaftKv.Etcd;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Log;
using RaftKv.Node.Start;
using RaftKv.Storage;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Cli.Takeover;

/// <summary><c>raftkv discard-etcd</c>: removes etcd's files after a takeover, once a rollback is no longer wanted.</summary>
internal static class DiscardEtcdFilesCommand
{
    private const string WalSegmentPattern = RollbackCopyFinder.EtcdSegmentPattern;

    private const string LogNotFoundMessage =
        "etcd's log was not found. Remove the files *.wal in its --wal-dir, so that no backup is restored next to them, and keep the folder raftkv.";

    public static Command Create(CommandOutputWriter output)
    {
        Option<string> dataDirOption = new("--data-dir") { Description = "the directory that was taken over", Required = true };
        Option<string?> walDirOption = new("--wal-dir") { Description = "etcd's log directory, if it is separate; the server's own log is kept" };
        Option<bool> forceOption = new("--force")
        {
            Description = "remove them even if etcd has run since the takeover, a backup was restored there, or the store is damaged",
        };
        Option<string> formatOption = CommandOutputWriter.CreateFormatOption();
        Command command = new("discard-etcd", "remove the files of an etcd whose data was taken over")
        {
            dataDirOption,
            walDirOption,
            forceOption,
            formatOption,
        };
        command.SetAction(parsed =>
        {
            string dataDirectory = parsed.GetValue(dataDirOption)!;
            string? walDirectory = parsed.GetValue(walDirOption);
            string etcdMemberPath = DataDirectoryLayout.MemberFolderPath(dataDirectory);
            string storePath = DataDirectoryLayout.StorePath(dataDirectory);
            if (!EtcdDirectory.Exists(dataDirectory) && !EtcdOrigin.Exists(storePath) && !ContainsEtcdWal(walDirectory))
                throw new IOException($"{etcdMemberPath} holds no etcd files; there is nothing to remove.");
            if (MemberIdentityFile.Read(dataDirectory) is not { } identity || !DataDirectoryLayout.IsStoreDirectory(storePath))
            {
                throw new IOException(
                    $"The etcd files in {etcdMemberPath} were not removed, because they are the only copy of the data. To import the data "
                    + $"into RaftKv, start raftkv serve on {dataDirectory} first.");
            }
            if (!parsed.GetValue(forceOption) && EtcdFileChangeDetector.MayBeNewerThanStore(dataDirectory, walDirectory))
            {
                throw new IOException(
                    $"The etcd files in {etcdMemberPath} were not removed, because they have changed since RaftKv imported them. To import the "
                    + $"changes, start raftkv serve on {dataDirectory} first. To discard the changes, add --force.");
            }
            bool isLogInDataDirectory = ContainsEtcdWal(Path.Combine(etcdMemberPath, "wal"));
            string? separateLogPath = ContainsEtcdWal(walDirectory) ? walDirectory : null;
            if (separateLogPath is not null && !parsed.GetValue(forceOption)
                && EtcdIds.Node(EtcdLog.Read(separateLogPath, static _ => false).NodeId).Value != identity.NodeId)
            {
                throw new IOException(
                    $"{separateLogPath} holds the log of a different member than {dataDirectory}; specify this member's --wal-dir, "
                    + "or add --force to delete that log anyway.");
            }
            if (!parsed.GetValue(forceOption))
                RequireIntactStore(dataDirectory, walDirectory);
            RemoveEtcdFiles(dataDirectory);
            if (ContainsEtcdWal(separateLogPath))
                DeleteEtcdWalFiles(separateLogPath);
            // The record goes last, so that an interrupted command can be repeated.
            EtcdOrigin.Delete(storePath);
            ReportRemovedFiles(output, parsed.GetValue(formatOption)!, etcdMemberPath, separateLogPath, isLogInDataDirectory);
        });
        return command;
    }

    private static void RequireIntactStore(string dataDirectory, string? walDirectory)
    {
        if (FindStoreDefect(dataDirectory, walDirectory) is not { } defect)
            return;
        throw new IOException(
            $"The etcd files in {dataDirectory} were not removed, because they may be the only intact copy of the data. To import them again, "
            + $"without the writes since the takeover, move {DataDirectoryLayout.StorePath(dataDirectory)} out of {dataDirectory} and start raftkv "
            + $"serve. The store has this defect: {defect}");
    }

    private static string? FindStoreDefect(string dataDirectory, string? walDirectory)
    {
        try
        {
            using OfflineMemberFiles files = OfflineMemberFiles.Open(dataDirectory, static () => BackupKeyRing.None);
            string? ownLog = PathProbe.DirectoryExists(WalDirectoryLocator.GetLogSubfolderPath(dataDirectory, walDirectory)) ? walDirectory : null;
            return files.DescribeLostFiles(ownLog)
                ?? (WalInspector.Verify(files.OpenLog(ownLog)!).Damage is [var damage, ..] ? damage.ToString() : null)
                ?? (StoreInspector.Check(files.RequireSingleStore()).Defects is [var defect, ..] ? defect : null);
        }
        catch (Exception error) when (error is IOException or StorageException or RaftKvException)
        {
            // A running server has opened the store.
            return error.InnerException is StorageLockedException ? null : DirectoryErrors.Describe(error);
        }
    }

    private static bool ContainsEtcdWal([NotNullWhen(true)] string? folder) =>
        PathProbe.DirectoryExists(folder) && Directory.EnumerateFiles(folder, WalSegmentPattern).Any();

    private static void ReportRemovedFiles(
        CommandOutputWriter output, string format, string etcdMemberPath, string? separateLogPath, bool wasLogInDataDirectory)
    {
        JsonObject result = new() { ["removed from"] = etcdMemberPath };
        List<string> lines = [$"Removed the files of etcd in {etcdMemberPath}"];
        if (separateLogPath is not null)
        {
            result["log removed from"] = separateLogPath;
            lines.Add($"Removed the log of etcd in {separateLogPath}");
        }
        else if (!wasLogInDataDirectory)
        {
            result["note"] = LogNotFoundMessage;
            lines.Add(LogNotFoundMessage);
        }
        output.WriteJsonOrLines(format, result, lines);
    }

    // Deletes only etcd's files, because the server's own log is in a subfolder. 0.tmp and 1.tmp are etcd's preallocated segments.
    private static void DeleteEtcdWalFiles(string folder)
    {
        // The newest segment goes first, so that what remains after an interruption is still a log.
        foreach (string file in Directory.GetFiles(folder, WalSegmentPattern).OrderDescending(StringComparer.Ordinal)
            .Prepend(Path.Combine(folder, "0.tmp")).Prepend(Path.Combine(folder, "1.tmp")))
            RetryingFileOperations.Delete(file);
        OwnerOnlyFiles.FlushDirectory(folder);
    }

    // Delete the database first. Without it, a starting server ignores the remaining files.
    private static void RemoveEtcdFiles(string dataDirectory)
    {
        string databasePath = DataDirectoryLayout.EtcdDatabasePath(dataDirectory);
        string databaseFolder = Path.GetDirectoryName(databasePath)!;
        if (PathProbe.FileExists(databasePath))
        {
            // This fails while etcd is running, because etcd locks the file.
            File.OpenRead(databasePath).Dispose();
            RetryingFileOperations.Delete(databasePath);
            OwnerOnlyFiles.FlushDirectory(databaseFolder);
        }
        OfflineStoreCopy.DeleteFolder(databaseFolder);
        OfflineStoreCopy.DeleteFolder(Path.Combine(DataDirectoryLayout.MemberFolderPath(dataDirectory), "wal"));
    }
}
