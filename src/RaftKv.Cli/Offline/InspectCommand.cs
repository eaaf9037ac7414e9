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
    public static Command Create(CommandOutputWriter output, BackupKeyFileOptions keys)
    {
        Option<string> directory = OfflineMemberFiles.DataDirOption();
        Option<string?> walDirOption = WalDirectoryLocator.CreateOption();
        Option<string> formatOption = CommandOutputWriter.FormatOption();
        Command command = new("inspect", "summarize the log and the store of a stopped member") { directory, walDirOption, formatOption };
        command.SetAction(parsed =>
        {
            using OfflineMemberFiles files = OfflineMemberFiles.Open(parsed.GetValue(directory)!, () => keys.Read(parsed));
            JsonObject summary = files.Stores is [var onlyStore] ? Describe(onlyStore.Files, []) : new JsonObject
            {
                ["stores"] = new JsonArray([.. files.Stores.Select(store => Describe(store.Files, new JsonObject { ["folder"] = store.Name }))]),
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
        return keys.AddTo(command);
    }

    private static JsonObject Describe(IStorageDirectory files, JsonObject summary)
    {
        StoreInspection store = StoreInspector.Inspect(files);
        summary["revision"] = store.Revision;
        summary["compacted"] = store.CompactedRevision;
        summary["keys"] = store.Keys;
        summary["older versions"] = store.OlderVersions;
        summary["store bytes"] = store.FileBytes;
        summary["free bytes"] = store.FreeBytes;
        summary["checkpoint"] = store.Checkpoint;
        summary["applied"] = store.Applied.Index;
        return summary;
    }
}
