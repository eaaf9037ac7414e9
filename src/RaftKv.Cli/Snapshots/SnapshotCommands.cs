using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Tools;
using RaftKv.EtcdFiles.Snapshots;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Cli.Snapshots;

/// <summary><c>raftkv snapshot</c>: what etcd's tools do with snapshots, in their form, and with the backups of a store.</summary>
internal static class SnapshotCommands
{
    public static Command Create(ToolOutput output, ClusterOptions cluster) => new("snapshot", "save, inspect and restore snapshots and backups")
    {
        Save(output, cluster),
        Status(output),
        new RestoreCommand(output).Create(),
    };

    private static Command Save(ToolOutput output, ClusterOptions options)
    {
        Argument<string> file = new("file") { Description = "the file to write; it is written atomically" };
        Option<bool> isStale = new("--serializable")
        {
            Description = "applications: save the member's local copy; works without a quorum, but may be stale",
        };
        Command command = new("save", "save the data of a running member to a file") { file, isStale };
        return options.Bind(command, async (cluster, parsed, format, cancellationToken) =>
        {
            string path = parsed.GetValue(file)!;
            void Tell(long done, long total) => output.Progress("saving", done, total);
            try
            {
                await WholeFile.WriteAsync(path, part => cluster.BackupAsync(part, parsed.GetValue(isStale), Tell, cancellationToken))
                    .ConfigureAwait(false);
            }
            catch (RaftKvException busy) when (busy.Error == RaftKvError.Busy)
            {
                throw new IOException(
                    $"{busy.Message}. A member with little memory computes one snapshot or hash at a time: try again later, or use another member.");
            }
            output.Report(format, new JsonObject { ["file"] = path, ["bytes"] = new FileInfo(path).Length }, $"Snapshot saved at {path}");
        });
    }

    private static Command Status(ToolOutput output)
    {
        Argument<string> file = new("file") { Description = "an etcd snapshot, an etcd database, a store's backup, or a backup folder" };
        Option<string> format = ToolOutput.Format();
        Command command = new("status", "summarize a snapshot or a backup") { file, format };
        command.SetAction(parsed =>
        {
            if (Directory.Exists(parsed.GetValue(file)))
            {
                BackupFolder.Examine(parsed.GetValue(file)!, parsed.GetValue(format)!, output);
                return;
            }
            BackupFolder.RequireNoPartOfChain(parsed.GetValue(file)!);
            if (StoreBackupFile.IsOne(parsed.GetValue(file)!))
            {
                output.Write(parsed.GetValue(format)!, Examine(parsed.GetValue(file)!, output));
                return;
            }
            using EtcdSnapshotFile snapshot = EtcdSnapshotFile.Open(parsed.GetValue(file)!, requiresDigest: false);
            EtcdSnapshotStatus status = snapshot.Examine();
            if (parsed.GetValue(format) == "json")
            {
                output.Write("json", new JsonObject
                {
                    ["hash"] = status.Hash,
                    ["revision"] = status.Revision,
                    ["totalKey"] = status.TotalKeys,
                    ["totalSize"] = status.TotalBytes,
                });
                return;
            }
            output.WriteLine(string.Create(
                CultureInfo.InvariantCulture, $"{status.Hash:x}, {status.Revision}, {status.TotalKeys}, {status.TotalBytes}"));
        });
        return command;
    }

    // As it would be examined when it is restored.
    private static JsonObject Examine(string backup, ToolOutput output)
    {
        using StoreBackupFile file = new(backup);
        CheckReport report = StoreInspector.Check(file, progress => output.Progress("checking", progress.Done, progress.Total));
        if (!report.IsClean)
            throw new IOException($"{backup} is damaged: {report.Defects[0]}. Take another backup; raftkv salvage copies what is readable.");
        StoreInspection store = StoreInspector.Inspect(file);
        return new JsonObject
        {
            ["format"] = "raftkv",
            ["revision"] = store.Revision,
            ["compacted"] = store.CompactedRevision,
            ["totalKey"] = store.Keys,
            ["totalSize"] = store.FileBytes,
        };
    }
}
