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
internal static class DiscardCommand
{
    private const string Segments = RollbackCopies.EtcdSegments;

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
            string? log = parsed.GetValue(logFolder);
            string etcd = DataLayout.Member(directory);
            if (!EtcdDirectory.Exists(directory))
                throw new IOException($"{etcd} holds no files of etcd; there is nothing to remove.");
            if (MemberIdentityFile.Read(directory) is not { } identity || !DataLayout.IsStore(DataLayout.Store(directory)))
            {
                throw new IOException($"The etcd files in {etcd} were not removed, because they are the only copy of the data. To import the data "
                    + $"into RaftKv, start raftkv serve on {directory} first.");
            }
            if (!parsed.GetValue(force) && EtcdFilesCheck.MayBeNewer(directory, log))
            {
                throw new IOException(
                    $"The etcd files in {etcd} were not removed, because they have changed since RaftKv imported them. To import the changes, start "
                    + $"raftkv serve on {directory} first. To discard the changes, add --force.");
            }
            bool isLogInside = ContainsLog(Path.Combine(etcd, "wal"));
            string? separateLog = ContainsLog(log) ? log : null;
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
            Report(output, parsed.GetValue(format)!, etcd, separateLog, isLogInside);
        });
        return command;
    }

    private static bool ContainsLog([NotNullWhen(true)] string? folder) =>
        Directory.Exists(folder) && Directory.EnumerateFiles(folder, Segments).Any();

    private static void Report(ToolOutput output, string format, string etcd, string? separateLog, bool wasLogInside)
    {
        JsonObject result = new() { ["removed from"] = etcd };
        List<string> lines = [$"Removed the files of etcd in {etcd}"];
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
        foreach (string file in Directory.GetFiles(folder, Segments).Concat([Path.Combine(folder, "0.tmp"), Path.Combine(folder, "1.tmp")]))
            BusyFiles.Delete(file);
        PrivateFiles.FlushDirectory(folder);
    }

    // Delete the database first. Without it, a starting server ignores the remaining files.
    private static void Remove(string directory)
    {
        string database = DataLayout.EtcdDatabase(directory);
        string files = Path.GetDirectoryName(database)!;
        if (File.Exists(database))
        {
            // This fails while etcd is running, because etcd locks the file.
            File.OpenRead(database).Dispose();
            BusyFiles.Delete(database);
            PrivateFiles.FlushDirectory(files);
        }
        OfflineStoreCopy.Remove(files);
        OfflineStoreCopy.Remove(Path.Combine(DataLayout.Member(directory), "wal"));
        EtcdOrigin.Delete(DataLayout.Store(directory));
    }
}
