using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Machine;

/// <summary>Connects an erasure's workers to the applied commands and to the node's log.</summary>
internal sealed class ErasureHooks(AttestationCursor attestationCursor, Action discardState) : IStoreErasure
{
    /// <summary>
    /// Raised after <see cref="AppliedMetadata.ErasureRecord"/> or a member's report may have changed. Handlers must only schedule work.
    /// </summary>
    public event Action? Changed;

    /// <summary>Notified after each step of an erasure, and after each change of records, such as the state of the backups.</summary>
    public ProgressSignal ProgressSignal { get; } = new();

    /// <summary>
    /// The eraser of the node's log, or null if no node runs the state machine directly. It is not part of <see cref="IRaftNode"/>, because an
    /// application's wrapper of a node could not forward it.
    /// </summary>
    public ILogEraser? LogEraser { get; private set; }

    public void AttachLogEraser(ILogEraser logEraser) => LogEraser = logEraser;

    public void DiscardState() => discardState();

    public byte[]? CreateMemberRemovalCommand(NodeId member, string? address, int format) =>
        MachineFormat.HasRecords(format)
            ? CommandCodec.Encode(new UpdateRecordsCommand([FormerMemberRecords.CreateRecordChange(member, address)])).ToArray()
            : null;

    public void PublishBatch(CommandRunner batch)
    {
        if (batch.HasErasureStep)
        {
            // The position may contain an erased key.
            attestationCursor.NextSliceStart = [];
            Changed?.Invoke();
        }
        if (batch.HasErasureStep || batch.MayHaveChangedRecords)
            ProgressSignal.Notify();
    }

    public void PublishStoreReplaced()
    {
        Changed?.Invoke();
        ProgressSignal.Notify();
    }
}
