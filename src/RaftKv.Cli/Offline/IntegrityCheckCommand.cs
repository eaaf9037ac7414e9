using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Takeover;
using RaftKv.Cli.Tools;
using RaftKv.Node.Start;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Cli.Offline;

/// <summary><c>raftkv check</c>: reads every byte of a member's log and store, and checks that they fit together.</summary>
internal static class IntegrityCheckCommand
{
    private const string DamagedStoreRemedy = "Keep this directory. If the other members have a quorum, start the member with an empty one. "
        + "Otherwise restore a backup, or copy the readable data with raftkv salvage.";

    public static Command Create(CommandOutputWriter output, BackupKeyFileOptions keyFileOptions)
    {
        Option<string> dataDirOption = OfflineMemberFiles.DataDirOption();
        Option<string?> walDirOption = WalDirectoryLocator.CreateOption();
        Option<string> formatOption = CommandOutputWriter.CreateFormatOption();
        Command command = new("check", "check the files of a stopped member for damage") { dataDirOption, walDirOption, formatOption };
        command.SetAction(parsed =>
        {
            if (LocalStoreCommands.For(parsed.GetValue(dataDirOption)!, output, parsed.GetValue(formatOption)!) is { } local)
                return local.Check();
            using OfflineMemberFiles files = OfflineMemberFiles.Open(parsed.GetValue(dataDirOption)!, () => keyFileOptions.ReadKeys(parsed));
            IStorageDirectory? walDirectory = ReadOrForecast(() => files.OpenLog(parsed.GetValue(walDirOption)), static () => "refuse");
            using ScratchLog? log = walDirectory is null
                ? null
                : new(files.Root, walDirectory, progress => output.ShowProgress("log", progress.SegmentsDone, progress.Segments));
            string Forecast() => new StoppedMemberChecker(files.Root, log, OpenStore).Forecast.ToString();
            if (log?.Unreadable is { } unreadable)
                throw UnreadableFileError(unreadable, Forecast());
            List<string> defects = [];
            foreach ((string name, IStorageDirectory storeDirectory) in files.Stores)
            {
                CheckReport report = ReadOrForecast(
                    () => StoreInspector.Check(storeDirectory, progress => output.ShowProgress(name, progress.Done, progress.Total)),
                    files.IsBackup ? null : Forecast);
                defects.AddRange(report.Defects.Select(defect => files.Stores.Count > 1 ? $"{name}: {defect}" : defect));
            }
            bool isMemberStoreDamaged = defects.Count > 0 && !files.IsBackup;
            StoppedMemberChecker? member = files.IsBackup ? null : new(files.Root, log, isMemberStoreDamaged ? OpenStore : null);
            defects.AddRange(member?.StateDefects ?? []);
            string? serverDefect = files.IsServer ? FindServerDefect(files.Path) : null;
            if (serverDefect is not null)
                defects.Add(serverDefect);
            string[] logDefects = [.. log?.Log.Recovery.Damage.Select(static damage => damage.Describe()) ?? [], .. member?.LogDefects ?? []];
            bool isIntact = logDefects.Length == 0 && defects.Count == 0;
            JsonObject result = new()
            {
                ["sound"] = isIntact,
                ["stores checked"] = files.Stores.Count,
                ["log checked"] = log is { Facts.Log: not LogCondition.Missing },
                ["log"] = new JsonArray([.. logDefects.Select(defect => JsonValue.Create(defect))]),
                ["store"] = new JsonArray([.. defects.Select(defect => JsonValue.Create(defect))]),
            };
            if (member is not null)
                result["start"] = serverDefect is null ? member.Forecast.ToString() : "depends on the server's own files";
            if (member?.Warning is { } warning)
                result["warning"] = warning;
            if (isMemberStoreDamaged)
                result["remedy"] = DamagedStoreRemedy;
            output.Write(parsed.GetValue(formatOption)!, result);
            return isIntact ? 0 : 1;
        });
        return keyFileOptions.AddTo(command);
    }

    private static void OpenStore(IStorageDirectory folder) => new KeyValueStateMachine(folder, new MvccOptions { CacheBytes = 1 << 20 }).Dispose();

    private static IOException UnreadableFileError(StorageCorruptException damage, string forecast) =>
        new($"{damage.Message.TrimEnd('.')}. What a start would do: {forecast}.", damage);

    // A file that cannot be read at all ends the check. A start may still repair it, so the error says so.
    private static T ReadOrForecast<T>(Func<T> read, Func<string>? forecast)
    {
        try
        {
            return read();
        }
        catch (StorageCorruptException damage) when (forecast is not null)
        {
            throw UnreadableFileError(damage, forecast());
        }
    }

    // Reads the files that a starting server reads before its store.
    private static string? FindServerDefect(string dataDirectory)
    {
        try
        {
            if (PathProbe.FileExists(DataDirectoryLayout.EtcdDatabasePath(dataDirectory)))
            {
                File.OpenRead(DataDirectoryLayout.EtcdDatabasePath(dataDirectory)).Dispose();
                _ = EtcdOrigin.Read(DataDirectoryLayout.StorePath(dataDirectory));
            }
            return MemberIdentityFile.Read(dataDirectory) is null ? MemberIdentityFile.LostError(dataDirectory).Message : null;
        }
        catch (IOException error)
        {
            return error.Message;
        }
    }
}
