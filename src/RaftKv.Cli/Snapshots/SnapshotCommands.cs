using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using RaftKv.Backups;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Tools;
using RaftKv.Encryption;
using RaftKv.EtcdFiles.Snapshots;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Cli.Snapshots;

/// <summary><c>raftkv snapshot</c>: the snapshot commands of etcd's tools, for both etcd snapshots and store backups.</summary>
internal static class SnapshotCommands
{
    public static Command Create(CommandOutputWriter output, ClusterConnectionOptions connectionOptions, BackupKeyFileOptions keyFileOptions) =>
        new("snapshot", "save, inspect and restore snapshots and backups")
        {
            CreateSaveCommand(output, connectionOptions, keyFileOptions),
            CreateStatusCommand(output, keyFileOptions),
            new RestoreCommand(output, keyFileOptions).Create(),
        };

    private static Command CreateSaveCommand(CommandOutputWriter output, ClusterConnectionOptions options, BackupKeyFileOptions keyFileOptions)
    {
        Argument<string> fileArgument = new("file") { Description = "the path or URL to write to; a regular file is written atomically" };
        Option<bool> serializableOption = new("--serializable")
        {
            Description = "applications: save the member's local copy; works without a quorum, but may be stale",
        };
        Command command = new("save", "save the data of a running member to a file") { fileArgument, serializableOption };
        return options.AddOptionsAndAction(keyFileOptions.AddTo(command), async (cluster, parsed, format, cancellationToken) =>
        {
            string path = parsed.GetValue(fileArgument)!;
            void ReportProgress(long done, long total) => output.ShowProgress("saving", done, total);
            BackupKey? encryptionKey = keyFileOptions.ReadEncryptionKey(parsed);
            async Task WriteBackupAsync(Stream file)
            {
                await using EncryptingStream? encryptingStream = encryptionKey is null ? null : new(file, encryptionKey);
                await cluster.BackupAsync(
                    encryptingStream ?? file, parsed.GetValue(serializableOption), ReportProgress, cancellationToken).ConfigureAwait(false);
                encryptingStream?.Complete();
            }
            long fileLength;
            bool isStream;
            try
            {
                (path, fileLength, isStream) = await WriteToFileOrBucketAsync(path, WriteBackupAsync, cancellationToken).ConfigureAwait(false);
            }
            catch (RaftKvException busyError) when (busyError.Error == RaftKvError.Busy)
            {
                throw new IOException(
                    $"{busyError.Message}. A member with little memory computes one snapshot or hash at a time: try again later, "
                        + "or use another member.");
            }
            (isStream ? output.ToErrorStream() : output)
                .WriteJsonOrLines(format, new JsonObject { ["file"] = path, ["bytes"] = fileLength }, $"Snapshot saved at {path}");
        });
    }

    private static async Task<(string Location, long Bytes, bool IsStream)> WriteToFileOrBucketAsync(
        string location, Func<Stream, Task> writeContent, CancellationToken cancellationToken)
    {
        if (BucketUrlResolver.IsBucketUrl(location))
        {
            BucketSnapshotFile file = BucketSnapshotFile.FromUrl(location)
                ?? throw new SettingsException($"{UrlRedactor.RedactAllUrls(location)} has no file name; end its path with a name, such as a.db");
            return (file.ToString(), await file.UploadAsync(writeContent, cancellationToken).ConfigureAwait(false), false);
        }
        (long bytes, bool isStream) = await OutputFile.WriteAsync(location, writeContent, cancellationToken).ConfigureAwait(false);
        return (location, bytes, isStream);
    }

    private static Command CreateStatusCommand(CommandOutputWriter output, BackupKeyFileOptions keyFileOptions)
    {
        Argument<string> fileArgument = new("file") { Description = "path or URL of an etcd snapshot or database, a backup, or a backup folder" };
        Option<string> formatOption = CommandOutputWriter.CreateFormatOption();
        Command command = new("status", "summarize a snapshot or a backup") { fileArgument, formatOption };
        command.SetAction((parsed, cancellationToken) => Task.Run(() =>
        {
            using BackupSource source = BackupSource.Open(parsed.GetValue(fileArgument)!, keyFileOptions.ReadKeys(parsed), output, cancellationToken);
            if (source.IsFolder)
            {
                BackupFolderCommands.Verify(source, parsed.GetValue(formatOption)!, output, cancellationToken);
                return;
            }
            if (BackupFileDirectoryAdapter.IsStoreBackup(source.PathOrUrl))
            {
                output.Write(parsed.GetValue(formatOption)!, VerifyBackup(source.PathOrUrl, output));
                return;
            }
            using EtcdSnapshotFile snapshot = EtcdSnapshotFile.Open(source.PathOrUrl, requiresDigest: false);
            EtcdSnapshotStatus status = snapshot.Examine();
            if (parsed.GetValue(formatOption) == "json")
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
            output.WriteEscapedLine(string.Create(
                CultureInfo.InvariantCulture, $"{status.Hash:x}, {status.Revision}, {status.TotalKeys}, {status.TotalBytes}"));
        }, cancellationToken));
        return keyFileOptions.AddTo(command);
    }

    // Runs the same check as a restore.
    private static JsonObject VerifyBackup(string backupPath, CommandOutputWriter output)
    {
        using BackupFileDirectoryAdapter backupAsDirectory = new(backupPath);
        CheckReport report = StoreInspector.Check(backupAsDirectory, progress => output.ShowProgress("checking", progress.Done, progress.Total));
        if (!report.IsClean)
            throw new IOException(
                $"{backupPath} is damaged: {report.Defects[0]}. Take another backup, or run raftkv salvage to recover the readable data.");
        StoreInspection inspection = StoreInspector.Inspect(backupAsDirectory);
        return new JsonObject
        {
            ["format"] = "raftkv",
            ["revision"] = inspection.Revision,
            ["compacted"] = inspection.CompactedRevision,
            ["totalKey"] = inspection.Keys,
            ["totalSize"] = inspection.FileBytes,
        };
    }
}
