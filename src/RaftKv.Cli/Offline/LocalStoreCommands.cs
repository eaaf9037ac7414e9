using System.Text.Json.Nodes;
using RaftKv.Cli.Tools;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Local;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Cli.Offline;

/// <summary><c>check</c>, <c>inspect</c> and <c>salvage</c> for the directory of a <see cref="LocalStore"/>, which they only read.</summary>
internal sealed class LocalStoreCommands(string path, CommandOutputWriter output, string format)
{
    /// <summary>Returns the commands for a path, or null unless its marker or its log shows that it belongs to a local store.</summary>
    public static LocalStoreCommands? For(string path, CommandOutputWriter output, string format)
    {
        bool Has(string name) => File.Exists(Path.Join(path, name));
        return Has(LocalDirectory.MarkerFileName) || Has(LocalDirectory.CopyFileName) || (Has(MvccStore.FileName) && HasLocalLog(path))
            ? new LocalStoreCommands(path, output, format)
            : null;
    }

    public int Check()
    {
        LocalCheck check = Read(directory => LocalCheck.OfClosedStore(directory, done => output.ShowProgress("store", done.Done, done.Total)));
        JsonObject result = new()
        {
            ["sound"] = check.Remedy is null,
            ["stores checked"] = 1,
            ["log checked"] = check.LogDefects is not null,
            ["log"] = ToArray(check.LogDefects ?? []),
            ["store"] = ToArray(check.StoreDefects),
        };
        if (check.Remedy is not null)
            result["remedy"] = check.Remedy;
        output.Write(format, result);
        return check.Remedy is null ? 0 : 1;
    }

    public void Inspect(Func<IStorageDirectory, JsonObject, JsonObject> addStoreSummary) => output.Write(format, Read(directory =>
    {
        try
        {
            LocalDirectory.VerifyFiles(directory);
            JsonObject summary = addStoreSummary(directory, []);
            summary["commits after checkpoint"] = LocalLogVerifier.ReadAndVerify(directory, LocalCheckpoint.Read(directory), out _);
            return summary;
        }
        catch (StorageCorruptException damage)
        {
            throw LocalDirectory.WithAdvice(path, damage);
        }
    }));

    public int Salvage(string targetPath, Func<StoreSalvageLoss, string> describe)
    {
        LocalSalvageReport report = Read(directory => LocalSalvage.Copy(
            directory, () => OsDirectory.OpenForCopy(targetPath), new LocalStoreOptions(),
            done => output.ShowProgress("copying", done.Done, done.Total)));
        List<string> losses = [.. report.Losses.Select(describe), .. report.LogGaps];
        if (report.StaleThroughRevision > 0)
        {
            losses.Add($"Keys may be missing. Those last modified at or before revision {report.StaleThroughRevision} may be stale, "
                + "or may have been deleted.");
        }
        output.Write(format, new JsonObject
        {
            ["complete"] = losses.Count == 0,
            ["keys"] = report.Keys,
            ["revision"] = report.Revision,
            ["history kept"] = report.KeepsHistory,
            ["losses"] = ToArray(losses),
        });
        return losses.Count == 0 ? 0 : 1;
    }

    private static bool HasLocalLog(string path)
    {
        using IStorageDirectory directory = OsDirectory.OpenReadOnly(path);
        return WalInspector.Verify(directory).GroupStates.GetValueOrDefault(LocalDirectory.LogGroup).Span.SequenceEqual(LocalDirectory.Magic);
    }

    private static JsonArray ToArray(IEnumerable<string> lines) => new([.. lines.Select(line => JsonValue.Create(line))]);

    private static IDisposable Lock(IStorageDirectory directory)
    {
        try
        {
            return LocalDirectory.LockForReading(directory);
        }
        catch (StorageLockedException error)
        {
            throw new IOException($"The LocalStore in {directory.Path} is open; stop its application first.", error);
        }
    }

    private T Read<T>(Func<IStorageDirectory, T> read)
    {
        using IStorageDirectory directory = OsDirectory.OpenReadOnly(path);
        using IDisposable? directoryLock = Lock(directory);
        LocalDirectory.ThrowIfUnfinishedCopy(directory);
        return read(directory);
    }
}
