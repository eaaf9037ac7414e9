using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Tools;
using RaftKv.Etcd.Clients;
using RaftKv.EtcdFiles.Snapshots;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Cli.Snapshots;

/// <summary><c>raftkv snapshot</c>: what etcd's tools do with snapshots, in their form, and with the backups of a store.</summary>
internal static class SnapshotCommands
{
    public static Command Create(ToolOutput output) => new("snapshot", "save, examine and restore snapshots and backups")
    {
        Save(output),
        Status(output),
        new RestoreCommand(output).Create(),
    };

    private static Command Save(ToolOutput output)
    {
        Argument<string> file = new("file") { Description = "the file to write; it is there whole or not at all" };
        ServerOptions server = new();
        Option<string> format = ToolOutput.Format();
        Command command = new("save", "write what a running member has into a file") { file, format };
        server.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            string path = parsed.GetValue(file)!;
            using EtcdConnection member = server.ConnectToOne(parsed);
            void Tell(long done, long total) => output.Progress("saving", done, total);
            await WholeFile.WriteAsync(path, part => member.SaveSnapshotAsync(part, Tell, cancellationToken)).ConfigureAwait(false);
            JsonObject saved = new() { ["file"] = path, ["bytes"] = new FileInfo(path).Length };
            output.Report(parsed.GetValue(format)!, saved, $"Snapshot saved at {path}");
        });
        return command;
    }

    private static Command Status(ToolOutput output)
    {
        Argument<string> file = new("file") { Description = "a snapshot in etcd's form, an etcd's database, a store's backup, or a backup folder" };
        Option<string> format = ToolOutput.Format();
        Command command = new("status", "tell what a snapshot holds") { file, format };
        command.SetAction(parsed =>
        {
            if (Directory.Exists(parsed.GetValue(file)))
            {
                BackupFolder.Examine(parsed.GetValue(file)!, parsed.GetValue(format)!, output);
                return;
            }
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
