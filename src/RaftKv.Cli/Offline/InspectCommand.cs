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
    public static Command Create(ToolOutput output, BackupKeyFiles keys)
    {
        Option<string> directory = MemberFiles.Option();
        Option<string?> logs = LogFolder.Option();
        Option<string> format = ToolOutput.Format();
        Command command = new("inspect", "summarize the log and the store of a stopped member") { directory, logs, format };
        command.SetAction(parsed =>
        {
            using MemberFiles files = MemberFiles.Open(parsed.GetValue(directory)!, () => keys.Read(parsed));
            JsonObject found = files.Stores is [var only] ? Describe(only.Files, []) : new JsonObject
            {
                ["stores"] = new JsonArray([.. files.Stores.Select(store => Describe(store.Files, new JsonObject { ["folder"] = store.Name }))]),
            };
            if (files.OpenLog(parsed.GetValue(logs)) is { } segments)
            {
                WalVerification log = WalInspector.Verify(segments);
                found["log"] = new JsonArray(
                    [.. log.Groups.Select(one => new JsonObject { ["first"] = one.FirstIndex, ["last"] = one.LastIndex, ["group"] = one.Group })]);
                found["segments"] = new JsonArray(
                    [.. log.Segments.Select(segment => new JsonObject { ["file"] = segment.File, ["bytes"] = segment.UsedBytes })]);
            }
            output.Write(parsed.GetValue(format)!, found);
        });
        return keys.AddTo(command);
    }

    private static JsonObject Describe(IStorageDirectory files, JsonObject found)
    {
        StoreInspection store = StoreInspector.Inspect(files);
        found["revision"] = store.Revision;
        found["compacted"] = store.CompactedRevision;
        found["keys"] = store.Keys;
        found["older versions"] = store.OlderVersions;
        found["store bytes"] = store.FileBytes;
        found["free bytes"] = store.FreeBytes;
        found["checkpoint"] = store.Checkpoint;
        found["applied"] = store.Applied.Index;
        return found;
    }
}
