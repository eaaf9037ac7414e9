using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Tools;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Cli.Offline;

/// <summary><c>raftkv inspect</c>: summarizes a member's log and store.</summary>
internal static class InspectCommand
{
    public static Command Create(CommandOutputWriter output, BackupKeyFileOptions keyFileOptions)
    {
        Option<string> dataDirOption = OfflineMemberFiles.DataDirOption();
        Option<string?> walDirOption = WalDirectoryLocator.CreateOption();
        Option<string> formatOption = CommandOutputWriter.CreateFormatOption();
        Command command = new("inspect", "summarize the log and the store of a stopped member") { dataDirOption, walDirOption, formatOption };
        command.SetAction(parsed =>
        {
            if (LocalStoreCommands.For(parsed.GetValue(dataDirOption)!, output, parsed.GetValue(formatOption)!) is { } local)
            {
                local.Inspect(AddStoreSummary);
                return;
            }
            using OfflineMemberFiles files = OfflineMemberFiles.Open(parsed.GetValue(dataDirOption)!, () => keyFileOptions.ReadKeys(parsed));
            JsonObject summary = files.Stores is [var onlyStore] ? AddStoreSummary(onlyStore.Files, []) : new JsonObject
            {
                ["stores"] = new JsonArray(
                    [.. files.Stores.Select(store => AddStoreSummary(store.Files, new JsonObject { ["folder"] = store.Name }))]),
            };
            if (files.OpenLog(parsed.GetValue(walDirOption)) is { } walDirectory)
            {
                WalVerification walVerification = WalInspector.Verify(walDirectory);
                summary["log"] = new JsonArray(
                    [.. walVerification.Groups.Select(
                        group => new JsonObject { ["first"] = group.FirstIndex, ["last"] = group.LastIndex, ["group"] = group.Group })]);
                summary["segments"] = new JsonArray(
                    [.. walVerification.Segments.Select(segment => new JsonObject { ["file"] = segment.File, ["bytes"] = segment.UsedBytes })]);
            }
            output.Write(parsed.GetValue(formatOption)!, summary);
        });
        return keyFileOptions.AddTo(command);
    }

    private static JsonObject AddStoreSummary(IStorageDirectory storeDirectory, JsonObject summary)
    {
        StoreInspection inspection = StoreInspector.Inspect(storeDirectory);
        summary["revision"] = inspection.Revision;
        summary["compacted"] = inspection.CompactedRevision;
        summary["keys"] = inspection.Keys;
        summary["older versions"] = inspection.OlderVersions;
        summary["store bytes"] = inspection.FileBytes;
        summary["free bytes"] = inspection.FreeBytes;
        summary["checkpoint"] = inspection.Checkpoint;
        summary["applied"] = inspection.Applied.Index;
        return summary;
    }
}
