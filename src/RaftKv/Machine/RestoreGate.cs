using RaftKv.Commands;
using RaftKv.Node;

namespace RaftKv.Machine;

/// <summary>
/// Keeps requests away from a store that holds only a part of a backup (<see cref="RestoreChunkApplier"/>). It follows the stored state, so it works
/// whatever the member's settings are. It never affects how a committed entry is applied, because members of earlier releases have no such gate.
/// </summary>
internal sealed class RestoreGate : IStoreRestoreGate
{
    /// <summary>The directories may hold the only copy of acknowledged writes, so no message recommends emptying them.</summary>
    public const string StartOverAdvice = "stop all members, move their data directories aside, and start them all with the setting Restore";

    public const string FailedMessage = "The restore failed, because a member without the setting Restore wrote to the store before it finished. "
        + $"To restore again, {StartOverAdvice}. The backup lacks that member's writes, so keep the old directories.";

    private const string InProgressMessage = "The cluster is restoring a backup. This member serves requests when the restore is complete.";

    private volatile string? _closedReason;
    private volatile bool _hasEverClosed;
    private long _appliedBytes;

    /// <summary>Why the store must not be served, or null.</summary>
    public string? ClosedReason => _closedReason;

    string? IStoreRestoreGate.PartialRestoreReason => ClosedReason;

    public bool IsClosed => _closedReason is not null;

    /// <summary>Whether another write has intervened, so that the store rejects the remaining pieces.</summary>
    public bool HasRestoreFailed => _closedReason == FailedMessage;

    /// <inheritdoc cref="BackupLoadProgress.AppliedBytes"/>
    public long AppliedBytes => Volatile.Read(ref _appliedBytes);

    /// <summary>Closes the gate if a state is partially restored. Call it before that state can be read.</summary>
    /// <param name="progressBlob">The state's <see cref="BlobNames.RestoreProgress"/>.</param>
    /// <param name="revision">The state's revision.</param>
    /// <returns>Whether the state is partially restored.</returns>
    public bool CloseIfPartial(byte[]? progressBlob, long revision)
    {
        if (BackupLoadProgress.Decode(progressBlob) is not { } progress)
            return false;
        Volatile.Write(ref _appliedBytes, progress.AppliedBytes);
        _closedReason = progress.Revision == revision ? InProgressMessage : FailedMessage;
        _hasEverClosed = true;
        return true;
    }

    /// <summary>Call it once a whole state can be read.</summary>
    public void Open() => _closedReason = null;

    /// <summary>Whether a command may be appended to the log now.</summary>
    public bool Admits(ReadOnlyMemory<byte> command) => !IsClosed || CommandCodec.IsRestorePiece(command);

    bool IStoreRestoreGate.AdmitsForwardedCommand(ReadOnlyMemory<byte> command) => Admits(command);

    public RaftKvException CreateError() => new(_closedReason ?? InProgressMessage, WriteOutcome.NotApplied) { Error = RaftKvError.Repairing };

    /// <summary>Throws if the gate is closed. Otherwise returns the argument for <see cref="EndRead"/>.</summary>
    public bool BeginRead()
    {
        bool hadClosed = _hasEverClosed;
        return IsClosed ? throw CreateError() : hadClosed;
    }

    /// <summary>Returns a read's result, unless a restore began during the read. That restore may even have ended already.</summary>
    public T EndRead<T>(bool hadClosed, T result)
    {
        if (!IsClosed && hadClosed == _hasEverClosed)
            return result;
        (result as IDisposable)?.Dispose();
        throw CreateError();
    }
}
