using System.CommandLine;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Nodes;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Tools;
using RaftKv.Etcd;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Log;

namespace RaftKv.Cli.Takeover;

/// <summary><c>raftkv discard-etcd</c>: removes etcd's files after a takeover, once a rollback is no longer wanted.</summary>
internal static class DiscardEtcdCommand
{
    private const string SegmentPattern = RollbackCopyFinder.EtcdSegmentPattern;

    private const string LogNotFoundMessage =
        "etcd's log was not found. Remove the files *.wal in its --wal-dir, so that no backup is restored next to them, and keep the folder raftkv.";

    public static Command Create(ToolOutput output)
    {
        Option<string> folder = new("--data-dir") { Description = "the directory that was taken over", Required = true };
        Option<string?> logFolder = new("--wal-dir") { Description = "etcd's log directory, if it is separate; the server's own log is kept" };
        Option<bool> force = new("--force")
        {
            Description = "remove them even if etcd has run since the takeover or a backup was restored there; that data is lost",
        };
        Option<string> format = ToolOutput.FormatOption();
        Command command = new("discard-etcd", "remove the files of an etcd whose data was taken over") { folder, logFolder, force, format };
        command.SetAction(parsed =>
        {
            string directory = parsed.GetValue(folder)!;
            string? walDirectory = parsed.GetValue(logFolder);
            string etcdMemberPath = DataDirectoryLayout.MemberPath(directory);
            if (!EtcdDirectory.Exists(directory))
                throw new IOException($"{etcdMemberPath} holds no files of etcd; there is nothing to remove.");
            if (MemberIdentityFile.Read(directory) is not { } identity || !DataDirectoryLayout.IsStore(DataDirectoryLayout.StorePath(directory)))
            {
                throw new IOException(
                    $"The etcd files in {etcdMemberPath} were not removed, because they are the only copy of the data. To import the data "
                    + $"into RaftKv, start raftkv serve on {directory} first.");
            }
            if (!parsed.GetValue(force) && EtcdFileChangeDetector.MayBeNewerThanStore(directory, walDirectory))
            {
                throw new IOException(
                    $"The etcd files in {etcdMemberPath} were not removed, because they have changed since RaftKv imported them. To import the "
                    + $"changes, start raftkv serve on {directory} first. To discard the changes, add --force.");
            }
            bool isLogInside = ContainsLog(Path.Combine(etcdMemberPath, "wal"));
            string? separateLog = ContainsLog(walDirectory) ? walDirectory : null;
            if (separateLog is not null && !parsed.GetValue(force)
                && EtcdIds.Node(EtcdLog.Read(separateLog, static _ => false).NodeId).Value != identity.NodeId)
            {
                throw new IOException(
                    $"{separateLog} holds the log of a different member than {directory}; specify this member's --wal-dir, or add --force to delete "
                    + "that log anyway.");
            }
            Remove(directory);
            if (ContainsLog(separateLog))
                RemoveLog(separateLog);
            Report(output, parsed.GetValue(format)!, etcdMemberPath, separateLog, isLogInside);
        });
        return command;
    }

    private static bool ContainsLog([NotNullWhen(true)] string? folder) =>
        Directory.Exists(folder) && Directory.EnumerateFiles(folder, SegmentPattern).Any();

    private static void Report(ToolOutput output, string format, string etcdMemberPath, string? separateLog, bool wasLogInside)
    {
        JsonObject result = new() { ["removed from"] = etcdMemberPath };
        List<string> lines = [$"Removed the files of etcd in {etcdMemberPath}"];
        if (separateLog is not null)
        {
            result["log removed from"] = separateLog;
            lines.Add($"Removed the log of etcd in {separateLog}");
        }
        else if (!wasLogInside)
        {
            result["note"] = LogNotFoundMessage;
            lines.Add(LogNotFoundMessage);
        }
        output.Report(format, result, lines);
    }

    // Deletes only etcd's files, because the server's own log is in a subfolder. 0.tmp and 1.tmp are etcd's preallocated segments.
    private static void RemoveLog(string folder)
    {
        foreach (string file in Directory.GetFiles(folder, SegmentPattern).Concat([Path.Combine(folder, "0.tmp"), Path.Combine(folder, "1.tmp")]))
            RetryingFileOperations.Delete(file);
        OwnerOnlyFiles.FlushDirectory(folder);
    }

    // Delete the database first. Without it, a starting server ignores the remaining files.
    private static void Remove(string directory)
    {
        string database = DataDirectoryLayout.EtcdDatabasePath(directory);
        string databaseFolder = Path.GetDirectoryName(database)!;
        if (File.Exists(database))
        {
            // This fails while etcd is running, because etcd locks the file.
            File.OpenRead(database).Dispose();
            RetryingFileOperations.Delete(database);
            OwnerOnlyFiles.FlushDirectory(databaseFolder);
        }
        OfflineStoreCopy.DeleteFolder(databaseFolder);
        OfflineStoreCopy.DeleteFolder(Path.Combine(DataDirectoryLayout.MemberPath(directory), "wal"));
        EtcdOrigin.Delete(DataDirectoryLayout.StorePath(directory));
    }
}
