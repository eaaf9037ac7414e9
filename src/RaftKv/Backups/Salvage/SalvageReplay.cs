using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Applies a log to a scratch copy of a damaged store, up to the first gap or damaged page, and then copies the readable data.</summary>
/// <remarks>
/// The order matters. In a salvaged copy, lost keys read as absent, so a condition could take a branch that the cluster never took. In the damaged
/// store, the same entry fails instead.
/// </remarks>
internal sealed class SalvageReplay
{
    private const string ScratchFileName = MvccStore.FileName + ".scratch";
    private const long CacheBytes = 64 << 20;

    private static readonly LogFormatRange SupportedFormats = new KeyValueStoreOptions().ToNodeOptions().SupportedLogFormats;

    private readonly EntryStore _log;
    private readonly LogFormat? _format;

    /// <summary>Determines how far the log continues a state.</summary>
    public SalvageReplay(EntryStore log, SalvageSource source)
    {
        _log = log;
        Source = source;
        Last = source.Position.Index;
        if (!log.Repair.Continues(source.Position))
        {
            StopReason = $"The log does not continue the checkpoint of entry {source.Position}, so {source.FilePath} is possibly stale.";
            return;
        }
        // A restore and a forced new cluster raise the revision outside the log, in a second checkpoint at the same entry. Their list of
        // members has no identity yet, and records at most one disk.
        bool mayBeginCluster = source.Position == log.Base && Last > LogIndex.Zero && log.Configuration is { Identity: 0, Incarnations.Length: <= 1 };
        if (source.MayBeSuperseded && mayBeginCluster && !source.BeginsNewHistory())
        {
            StopReason = "The log was not replayed, because it may continue only the store's damaged checkpoint.";
            return;
        }
        _format = Last == LogIndex.Zero ? log.Configuration.Format : log.FormatAt(source.Position);
        foreach (Entry entry in log.ReadIntactEntries(Last).TakeWhile(entry => entry.Index == Last.Next))
            Last = entry.Index;
        if (Last < log.LastIndex)
            StopReason = $"Entry {Last.Next} of the log is damaged or missing, so the entries from there to {log.LastIndex} were not replayed.";
        if (_format is null && HasCommands)
            Cancel("The log was not replayed, because the entry that states its format is damaged.");
    }

    public SalvageSource Source { get; }

    /// <summary>The last entry to apply, or after <see cref="TryReplayAndCopy"/>, the last that was applied.</summary>
    public LogIndex Last { get; private set; }

    /// <summary>A sentence that says why <see cref="Last"/> is not the end of the log, or null.</summary>
    public string? StopReason { get; private set; }

    /// <summary>Whether any entry up to <see cref="Last"/> changes the store.</summary>
    public bool HasCommands => _log.ReadIntactEntries(Source.Position.Index).TakeWhile(entry => entry.Index <= Last)
        .Any(static entry => entry.Kind == EntryKind.Command && !CommandEnvelopeCodec.TryReadDigestRequest(entry.Payload, out _));

    public void Cancel(string reason)
    {
        Last = Source.Position.Index;
        StopReason = reason;
    }

    /// <summary>Writes an unpublished copy. Returns null if no command can be applied.</summary>
    public StoreSalvageReport? TryReplayAndCopy(IStorageDirectory target, Action<StoreProgress>? progress)
    {
        try
        {
            // A failed entry may leave the scratch copy unusable, so a second attempt starts over and ends before that entry.
            for (int attempt = 0; attempt < 2 && HasCommands; attempt++)
            {
                using IStorageFile scratchFile = AtomicFileWriter.CreateTemporary(target, ScratchFileName);
                using OverlayDirectory copy = Source.OpenCopy(scratchFile);
                if (TryReplay(copy))
                    return StoreSalvage.CopyUnpublished(copy, target, progress);
            }
            if (HasCommands)
                Cancel("The log was not replayed, because the damaged store cannot write a checkpoint.");
        }
        catch (Exception error) when (IsDiskFull(error))
        {
            Cancel($"The log was not replayed, because {target.Path} has no room for a scratch copy. Repeat the command with more space there.");
        }
        finally
        {
            if (target.Exists(ScratchFileName))
                target.Delete(ScratchFileName);
        }
        return null;
    }

    private static bool IsDiskFull(Exception error) => error is StorageFullException || (error.InnerException is { } cause && IsDiskFull(cause));

    private bool TryReplay(OverlayDirectory copy)
    {
        LogReplayer? replayer = null;
        try
        {
            if (Source.FileName is not null)
                StoreSalvage.DiscardOtherCheckpoint(copy);
            using ForcedClusterStore store = new(copy, CacheBytes);
            replayer = new LogReplayer(_log, store.Machine, Source.Position.Index, _format!.Value, SupportedFormats);
            // One entry at a time, because a failed batch would not tell which of its entries has met the damage.
            while (replayer.Applied < Last)
                replayer.ApplyThrough(replayer.Applied.Next, writesCheckpoints: true);
            store.Machine.Checkpoint();
            return true;
        }
        catch (Exception error) when (error is RaftKvException or StorageException && !IsDiskFull(error))
        {
            Last = replayer?.Applied ?? Source.Position.Index;
            string cause = replayer is null ? "the store cannot be opened" : "the first of them cannot be applied";
            StopReason = $"The log's entries {Last.Next} to {_log.LastIndex} were not replayed, because {cause} ({error.Message.TrimEnd('.')}).";
            return false;
        }
    }
}
