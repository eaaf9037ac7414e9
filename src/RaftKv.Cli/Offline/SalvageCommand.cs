using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using System.Web;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Tools;
using RaftKv.Node.Start;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Cli.Offline;

/// <summary><c>raftkv salvage</c>: copies the readable data out of a damaged store.</summary>
internal static class SalvageCommand
{
    public static Command Create(CommandOutputWriter output, BackupKeyFileOptions keyFileOptions)
    {
        Option<string> dataDirOption = OfflineMemberFiles.DataDirOption();
        Option<string?> walDirOption = WalDirectoryLocator.CreateOption();
        Option<string> outputOption = new("--output") { Description = "the output folder; pass its store.db to snapshot restore", Required = true };
        Option<string> formatOption = CommandOutputWriter.CreateFormatOption();
        Command command = new("salvage", "copy the readable data out of a damaged store; a last resort without other members or backups")
        {
            dataDirOption, walDirOption, outputOption, formatOption,
        };
        command.SetAction(parsed =>
        {
            if (LocalStoreCommands.For(parsed.GetValue(dataDirOption)!, output, parsed.GetValue(formatOption)!) is { } local)
                return local.Salvage(parsed.GetValue(outputOption)!, Describe);
            using OfflineMemberFiles files = OfflineMemberFiles.Open(
                parsed.GetValue(dataDirOption)!, () => keyFileOptions.ReadKeys(parsed), allowPartial: true);
            IStorageDirectory storeDirectory = files.RequireSingleStore();
            using IStorageDirectory outputDirectory = OsDirectory.Open(parsed.GetValue(outputOption)!);
            if (outputDirectory.Exists(MvccStore.FileName))
                throw new IOException($"{outputDirectory.Path} already holds a store; specify another folder.");
            StoreSalvageReport report = StoreSalvage.Copy(
                storeDirectory, outputDirectory, progress => output.ShowProgress("copying", progress.Done, progress.Total));
            List<string> losses = [.. report.Losses.Where(loss => !files.IsBackup || !IsUnwrittenMetaPage(storeDirectory, loss)).Select(Describe)];
            if (files.DamageReason is { } damage)
                losses.Insert(0, $"The rest of {files.Path} was not read: {damage}");
            if (DescribeLossInLog(files, parsed.GetValue(walDirOption), report) is { } lossInLog)
                losses.Add(lossInLog);
            output.Write(parsed.GetValue(formatOption)!, new JsonObject
            {
                ["complete"] = losses.Count == 0,
                ["keys"] = report.Keys,
                ["revision"] = report.Revision,
                ["history kept"] = report.KeepsHistory,
                ["losses"] = new JsonArray([.. losses.Select(loss => JsonValue.Create(loss))]),
            });
            return losses.Count == 0 ? 0 : 1;
        });
        return keyFileOptions.AddTo(command);
    }

    // The copy ends at a checkpoint. Only the log can show that no acknowledged write came later.
    private static string? DescribeLossInLog(OfflineMemberFiles files, string? walDirectory, StoreSalvageReport report)
    {
        string consequence = $"so any writes after revision {report.Revision} are not in the copy";
        try
        {
            if (files.OpenLog(walDirectory) is not { } logFolder)
                return files.IsBackup ? null : $"The log is in a custom log store, which this tool cannot read, {consequence}.";
            if (files.DescribeLostLog(logFolder) is not null)
                return $"The log is missing from {logFolder.Path}, {consequence}.";
            WalVerification log = WalInspector.Verify(logFolder);
            if (!log.IsSound)
                return $"The log cannot be read completely, {consequence}: {IntegrityCheckCommand.Describe(log.Damage[0])}";
            long groupId = long.TryParse(Path.GetFileName(files.Stores[0].Name), CultureInfo.InvariantCulture, out long id) ? id : 0;
            return StoppedMemberChecker.HasCommandsAfter(logFolder, log, groupId, report.Position.Index)
                ? $"The log has writes after the store's last checkpoint, at revision {report.Revision}. They are not in the copy."
                : null;
        }
        catch (Exception e) when (e is RaftKvException or StorageException or IOException or UnauthorizedAccessException)
        {
            return $"The log cannot be read, {consequence}: {e.Message}";
        }
    }

    // A backup has only one checkpoint. Its second meta page is all zeros, which is not damage.
    private static bool IsUnwrittenMetaPage(IStorageDirectory storeDirectory, StoreSalvageLoss loss)
    {
        if (loss.Part != StoreSalvagePart.Checkpoint)
            return false;
        using IStorageFile file = storeDirectory.Open(MvccStore.FileName);
        Span<byte> sector = stackalloc byte[512];
        file.ReadExactly(loss.Offset, sector);
        return !sector.ContainsAnyExcept((byte)0);
    }

    // Keys are binary, so they are URL-encoded.
    private static string Describe(StoreSalvageLoss loss)
    {
        static string FormatKey(ReadOnlyMemory<byte> key, string textIfEmpty) =>
            key.IsEmpty ? textIfEmpty : $"'{HttpUtility.UrlEncode(key.ToArray())}'";
        string lostEntriesText = loss.Entries == 0
            ? ""
            : $"; {loss.Entries} entries from {FormatKey(loss.FirstKey, "the start")} to {FormatKey(loss.EndKey, "the end")}";
        string effect = loss.Part == StoreSalvagePart.Changes ? " (only history, no current value)" : "";
        return $"{loss.Part} in {loss.File} at byte {loss.Offset}: {loss.Reason}{lostEntriesText}{effect}";
    }
}
