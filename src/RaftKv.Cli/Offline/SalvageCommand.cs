using System.CommandLine;
using System.Text.Json.Nodes;
using System.Web;
using RaftKv.Backups;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Tools;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Cli.Offline;

/// <summary><c>raftkv salvage</c>: copies the readable data out of a damaged store and its log.</summary>
internal static class SalvageCommand
{
    public static Command Create(CommandOutputWriter output, BackupKeyFileOptions keyFileOptions)
    {
        Option<string> dataDirOption = OfflineMemberFiles.DataDirOption();
        Option<string?> walDirOption = WalDirectoryLocator.CreateOption();
        Option<string> outputOption = new("--output") { Description = "the output folder; pass its store.db to snapshot restore", Required = true };
        Option<long?> groupOption = new("--group") { Description = "applications: the group to salvage, if several have a store" };
        Option<long?> storeGroupOption = new("--key-value-group")
        {
            Description = "applications: like --group, and states that the group is a key-value store, if its files do not show that",
        };
        Option<string> formatOption = CommandOutputWriter.CreateFormatOption();
        Command command = new("salvage", "copy the readable data out of a damaged store; a last resort without other members or backups")
        {
            dataDirOption, walDirOption, outputOption, groupOption, storeGroupOption, formatOption,
        };
        command.SetAction(parsed =>
        {
            if (LocalStoreCommands.For(parsed.GetValue(dataDirOption)!, output, parsed.GetValue(formatOption)!) is { } local)
                return local.Salvage(parsed.GetValue(outputOption)!, Describe);
            using OfflineMemberFiles files = OfflineMemberFiles.Open(
                parsed.GetValue(dataDirOption)!, () => keyFileOptions.ReadKeys(parsed), allowPartial: true);
            GroupId group = ChooseGroup(files, parsed.GetValue(groupOption), parsed.GetValue(storeGroupOption));
            using IStorageDirectory outputDirectory = OsDirectory.Open(parsed.GetValue(outputOption)!);
            if (outputDirectory.Exists(MvccStore.FileName))
                throw new IOException($"{outputDirectory.Path} already holds a store; specify another folder.");
            void ShowProgress(StoreProgress progress) => output.ShowProgress("copying", progress.Done, progress.Total);
            SalvageResult result = files.IsBackup ? CopyBackup(files, outputDirectory, ShowProgress) : new MemberSalvage(files.Root, group)
            {
                NamedLogFolder = WalDirectoryLocator.ResolveOption(parsed.GetValue(walDirOption)),
                IsStatedStore = files.IsServer || parsed.GetValue(storeGroupOption) is not null,
                Progress = ShowProgress,
            }.CopyTo(outputDirectory);
            List<string> losses = ListLosses(files, result);
            output.Write(parsed.GetValue(formatOption)!, new JsonObject
            {
                ["complete"] = losses.Count == 0,
                ["keys"] = result.Copy.Keys,
                ["revision"] = result.Copy.Revision,
                ["history kept"] = result.Copy.KeepsHistory,
                ["source"] = result.Source ?? "the log",
                ["entries replayed"] = result.ReplayedEntries,
                ["not known to be committed"] = result.UncommittedEntries,
                ["losses"] = new JsonArray([.. losses.Select(loss => JsonValue.Create(loss))]),
                ["notes"] = new JsonArray([.. result.Notes.Select(note => JsonValue.Create(note))]),
            });
            return losses.Count == 0 ? 0 : 1;
        });
        return keyFileOptions.AddTo(command);
    }

    private static GroupId ChooseGroup(OfflineMemberFiles files, long? selected, long? statedStore)
    {
        if (selected is not null && statedStore is not null && selected != statedStore)
            throw new SettingsException("--group and --key-value-group name different groups; give only one of them.");
        if ((selected ?? statedStore) is { } id)
        {
            return files.IsBackup ? throw new SettingsException("A file holds one store; remove --group and --key-value-group.")
                : id < 0 ? throw new SettingsException("A group's ID must be 0 or more.")
                : new GroupId(id);
        }
        List<GroupId> groups = files.IsBackup ? [] : StateFileLocator.ListGroups(files.Root).FindAll(group =>
        {
            using IStorageDirectory folder = StateFileLocator.OpenFolderForReading(files.Root, group);
            return folder.Exists(MvccStore.FileName) || folder.Exists(SalvageSource.SetAsideFileName);
        });
        return groups.Count <= 1
            ? groups.FirstOrDefault()
            : throw new IOException($"{files.Path} holds the stores of several groups ({string.Join(", ", groups)}); select one with --group.");
    }

    private static SalvageResult CopyBackup(OfflineMemberFiles files, IStorageDirectory target, Action<StoreProgress> progress)
    {
        StoreSalvageReport copy = StoreSalvage.CopyUnpublished(files.RequireSingleStore(), target, progress);
        return new SalvageResult(copy, SalvagedCopyFinisher.FinishAndPublish(target, copy))
        {
            Source = files.Path,
            Notes = ["This report covers only this file. If it is a member's store, salvage the data directory instead, to replay its log."],
        };
    }

    private static List<string> ListLosses(OfflineMemberFiles files, SalvageResult result)
    {
        // A store that was set aside is read under the usual name.
        IEnumerable<StoreSalvageLoss> pages = files.IsBackup
            ? result.Copy.Losses.Where(loss => !IsUnwrittenMetaPage(files.RequireSingleStore(), loss))
            : result.Copy.Losses.Select(loss => loss with { File = Path.GetFileName(result.Source) ?? loss.File });
        List<string> losses = [.. pages.Select(Describe), .. result.Losses];
        if (files.DamageReason is { } damage)
            losses.Insert(0, $"The rest of {files.Path} was not read: {damage}");
        return losses;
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
