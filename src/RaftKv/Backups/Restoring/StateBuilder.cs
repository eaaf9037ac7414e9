using RaftKv.Diagnostics;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Builds the store for a restore plan: copies a full backup, then applies the change files that follow it.</summary>
/// <param name="place">Reads the backup files.</param>
/// <param name="plan">The files to restore.</param>
/// <param name="options">The options for opening the store.</param>
/// <param name="progress">Receives the number of files processed and the total number. May be null.</param>
internal sealed class StateBuilder(BackupReader place, RestorePlan plan, MvccOptions options, Action<long, long>? progress)
{
    /// <summary>Describes facts that the files lack and an erasure that the restore undoes, or is null.</summary>
    public string? Warning { get; private set; }

    /// <summary>Builds the store and returns it open. Replaces any store in the directory.</summary>
    /// <exception cref="RaftKvException">
    /// A file cannot be read. The message includes the file and the last state that can be restored without it.
    /// </exception>
    public MvccStore Build(IStorageDirectory directory, bool keepsHistory)
    {
        IReadOnlyList<BackupName> changes = plan.History.Between(CopyFull(directory), plan.Last);
        MvccStore store = MvccStore.Open(directory, options);
        try
        {
            using ChangeReplay replay = new(store, plan.Revision, keepsHistory);
            foreach ((int done, (BackupName file, IEnumerable<ReadOnlyMemory<byte>> content)) in place.ReadAll(changes).Index())
            {
                progress?.Invoke(done + 1, changes.Count + 1);
                Apply(replay, file, Reported(content, size => $"has applied {done} of {changes.Count} change files, and has read {size} of {file}"));
            }
            replay.Complete(new BackupState { History = plan.History.Id, KeyId = place.LastKeyId });
            Warning = LaterErasure.Describe(place, plan) is { } erasure ? $"{replay.Warning} {erasure}".TrimStart() : replay.Warning;
            if (Warning is not null)
                place.Reporter?.Warn(Warning);
            progress?.Invoke(changes.Count + 1, changes.Count + 1);
            return store;
        }
        catch
        {
            store.Dispose();
            throw;
        }
    }

    /// <summary>Whether an exception indicates an unusable backup file, as opposed to a failure of the local disk.</summary>
    public static bool IsOfFile(Exception met) => met is InvalidDataException or StorageCorruptException or FileNotFoundException;

    private void Apply(ChangeReplay replay, BackupName file, IEnumerable<ReadOnlyMemory<byte>> content)
    {
        try
        {
            replay.Apply(file, content);
        }
        catch (Exception e) when (IsOfFile(e))
        {
            throw Unusable([file], e);
        }
    }

    // If a full backup is unusable, falls back to an older one. That produces the same state with more changes to replay.
    private BackupName CopyFull(IStorageDirectory directory)
    {
        List<BackupName> bad = [];
        Exception? first = null;
        foreach (BackupName full in plan.Fulls)
        {
            try
            {
                Copy(full, directory);
                if (first is not null)
                {
                    place.Reporter?.Warn($"The restore skipped {string.Join(", ", bad)} as unusable: {first.Message.TrimEnd('.')}. It starts from "
                        + $"the older full backup {full}, which leads to the same state. Run 'raftkv snapshot status' to check the other files.");
                }
                return full;
            }
            catch (Exception e) when (IsOfFile(e))
            {
                bad.Add(full);
                first ??= e;
            }
        }
        throw Unusable(bad, first!);
    }

    private void Copy(BackupName full, IStorageDirectory directory)
    {
        progress?.Invoke(0, 1);
        using StoreImport copy = new(directory);
        foreach (ReadOnlyMemory<byte> piece in Reported(place.Read(full), size => $"has read {size} of the full backup {full}"))
            copy.Write(piece.Span);
        copy.Verify().Complete();
    }

    private IEnumerable<ReadOnlyMemory<byte>> Reported(IEnumerable<ReadOnlyMemory<byte>> content, Func<string, string> describe)
    {
        long bytes = 0;
        foreach (ReadOnlyMemory<byte> piece in content)
        {
            bytes += piece.Length;
            place.Reporter?.Progress(() => describe(FindingText.Size(bytes)));
            yield return piece;
        }
    }

    private RaftKvException Unusable(List<BackupName> files, Exception cause) => BackupCatalog.Refusal(
        $"{files[0]} in {place} cannot be restored: {cause.Message.TrimEnd('.')}. {plan.LastWithout(files)}", cause);
}
