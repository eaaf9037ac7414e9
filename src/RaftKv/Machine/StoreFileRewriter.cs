using System.Runtime.ExceptionServices;
using RaftKv.Node;
using RaftKv.Node.Persistence;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>Replaces the store's file with one that holds only reachable data, while the member keeps applying commands and serving reads.</summary>
/// <remarks>
/// It copies a snapshot to a new file, and records the commands that are applied meanwhile. A second state machine applies them to the copy, which
/// then has the same state because the state machine is deterministic. One rename replaces the file, so a crash leaves the old store or the new one.
/// One thread calls the steps in order, and always ends with <see cref="EndRewrite"/>.
/// </remarks>
internal sealed class StoreFileRewriter(KeyValueStateMachine machine, MvccOptions options) : ICommandResults, IDisposable
{
    private const string CopyFileName = MvccStore.FileName + ".rewrite";
    private const string SpoolFileName = MvccStore.FileName + ".commands";

    // Applying this many bytes of commands takes some milliseconds. Writers wait for at most about that much at the switch.
    private const int ReplayBatchBytes = 256 * 1024;

    // Held during a step, so that closing waits for it.
    private readonly Lock _stepLock = new();
    private volatile bool _isClosed;
    private volatile CommandSpool? _spool;
    private volatile ExceptionDispatchInfo? _spoolFailure;
    private MvccStore? _sourceStore;
    private KeyValueStateMachine? _machineCopy;
    private IDisposable? _oldFile;

    /// <summary>Whether a rewrite is running.</summary>
    public bool IsActive => _spool is not null;

    /// <summary>Whether the copy is too far behind for <see cref="SwitchToCopy"/> to be quick.</summary>
    public bool IsCopyBehind => _spool?.UnreadBytes > ReplayBatchBytes;

    private IStorageDirectory Directory => machine.StoreFile.Directory;

    /// <summary>Records a batch that the store has committed. Called by the writer. A failure affects only the rewrite.</summary>
    public void RecordCommands(ReadOnlySpan<Command> commands)
    {
        if (_spool is not { } spool || _spoolFailure is not null)
            return;
        try
        {
            spool.Write(commands);
        }
        catch (StorageException failure)
        {
            _spoolFailure = ExceptionDispatchInfo.Capture(failure);
        }
    }

    /// <summary>Copies the reachable data of the store, and begins to record commands.</summary>
    /// <param name="erasureRevision">The erasure, which the store must have applied.</param>
    /// <param name="onProgress">Called after each block. It may pause, or throw to cancel.</param>
    /// <exception cref="StorageFullException">The disk has no room for a copy.</exception>
    public void CopyStore(long erasureRevision, Action onProgress) => RunStep(() =>
    {
        Directory.DeleteMatchingDurably(IsTemporaryFile);
        // The margin is for the recorded commands, and keeps the copy from taking the space that writers need.
        long neededBytes = machine.Store.UsedBytes / 4 * 5;
        if (Directory.MeasureFreeBytes() < neededBytes)
            throw new StorageFullException($"Rewriting the store needs {(neededBytes >> 20) + 1} MiB of free space in {Directory.Path}.");
        using (MvccReadTransaction view = BeginSpoolingCommands(erasureRevision))
        {
            StoreRebuilder.CopyToTemporaryFile(view, Directory, CopyFileName, () =>
            {
                ThrowIfAbandoned();
                onProgress();
            }).Dispose();
        }
        _machineCopy = machine.OpenCopy(CopyFileName, new MvccOptions
        {
            CacheBytes = Math.Max(1 << 20, options.CacheBytes / 8),
            CheckpointBytes = options.CheckpointBytes,
            SettledBytesMax = options.SettledBytesMax,
            ReserveBytes = options.ReserveBytes,
        });
        _machineCopy.Store.CommitErasedRevision(erasureRevision);
    });

    /// <summary>Applies the commands that were recorded so far to the copy, and makes it durable.</summary>
    public void CatchUpCopy() => RunStep(ReplaySpooledCommands);

    /// <summary>Pauses the writer, applies the last commands to the copy, and makes the copy the store's file.</summary>
    public void SwitchToCopy() => RunStep(() => machine.StoreFile.RunExclusive(ReplaceFile, prepare: ReplaySpooledCommands));

    /// <summary>
    /// Closes the replaced file, and deletes the temporary files. After <see cref="SwitchToCopy"/>, wait for the current readers first.
    /// </summary>
    public void EndRewrite() => RunStep(() =>
    {
        CloseRewriteFiles();
        Directory.DeleteMatchingDurably(IsTemporaryFile);
    });

    /// <summary>Deletes the store's other copies: temporary files, and damaged stores that were set aside.</summary>
    /// <returns>The paths of the damaged stores.</returns>
    /// <exception cref="RaftKvException">A state transfer has been active since <see cref="IdleTrackingSnapshotReceiver.MarkIdle"/>.</exception>
    public IReadOnlyList<string> DeleteLeftoverCopies()
    {
        IReadOnlyList<string> deletedPaths = [];
        RunStep(() =>
        {
            if (machine.Snapshots.Receiver?.DisposeIfIdle() == false)
                throw StoreReplacedError();
            deletedPaths = Directory.DeleteMatchingDurably(static name => name.StartsWith(MvccStore.FileName + ".", StringComparison.Ordinal));
        });
        return [.. deletedPaths.Where(static path => path.EndsWith(MachineFiles.AsideSuffix, StringComparison.Ordinal))];
    }

    /// <summary>Cancels a running step, and waits for it. The erasure deletes the temporary files after the next start.</summary>
    public void Dispose()
    {
        _isClosed = true;
        lock (_stepLock)
            CloseRewriteFiles();
    }

    bool ICommandResults.IsAwaited(int index) => false;

    void ICommandResults.Set(int index, ReadOnlyMemory<byte> result) =>
        throw new InvalidOperationException("A command result was set during a store rewrite, although no caller is waiting for it.");

    private static bool IsTemporaryFile(string name) => name is CopyFileName or SpoolFileName;

    private static RaftKvException StoreReplacedError() =>
        new("The store is being replaced by another member's.", WriteOutcome.NotApplied) { Error = RaftKvError.Busy };

    private MvccReadTransaction BeginSpoolingCommands(long erasureRevision)
    {
        MvccReadTransaction? view = null;
        machine.StoreFile.RunExclusive(() =>
        {
            if (machine.Metadata.ErasureRecord.Revision < erasureRevision)
                throw StoreReplacedError();
            CommandSpool spool = new(Directory.Create(SpoolFileName));
            _sourceStore = machine.Store;
            _spoolFailure = null;
            _spool = spool;
            view = _sourceStore.BeginRead();
        });
        return view!;
    }

    private void ReplaceFile()
    {
        ReplaySpooledCommands();
        Invariant.Check(_machineCopy!.Applied == machine.Applied && _machineCopy.Store.Revision == machine.Store.Revision);
        CloseCopy();
        StopSpoolingCommands();
        _oldFile = machine.Store.SwitchToFile(Directory, CopyFileName);
    }

    private void ReplaySpooledCommands()
    {
        for (long remainingBytes = _spool!.UnreadBytes; remainingBytes > 0; remainingBytes -= ReplayBatchBytes)
        {
            ThrowIfAbandoned();
            if (_spool.Read(ReplayBatchBytes) is { Length: > 0 } commands)
                _machineCopy!.Apply(commands, this);
            if (_machineCopy!.CheckpointDue)
                _machineCopy.Checkpoint();
        }
        ThrowIfAbandoned();
        _machineCopy!.Checkpoint();
    }

    private void RunStep(Action step)
    {
        lock (_stepLock)
        {
            ObjectDisposedException.ThrowIf(_isClosed, machine);
            try
            {
                step();
            }
            catch (StorageFailedException failure)
            {
                // A failed flush stops the member, as anywhere else. The directory may be unusable now.
                machine.Store.MarkFailed(failure.Message);
                throw;
            }
        }
    }

    // A damaged store stays, because the node rebuilds it and would otherwise never learn why a batch has failed.
    private void ThrowIfAbandoned()
    {
        ObjectDisposedException.ThrowIf(_isClosed, machine);
        if (machine.Store != _sourceStore || _sourceStore.CorruptionError is not null)
            throw StoreReplacedError();
        _spoolFailure?.Throw();
    }

    private void StopSpoolingCommands()
    {
        _spool!.Dispose();
        _spool = null;
    }

    private void CloseCopy()
    {
        _machineCopy?.Dispose();
        _machineCopy = null;
    }

    private void CloseRewriteFiles()
    {
        if (IsActive)
            machine.StoreFile.RunExclusive(StopSpoolingCommands);
        CloseCopy();
        _oldFile?.Dispose();
        _oldFile = null;
        _sourceStore = null;
    }
}
