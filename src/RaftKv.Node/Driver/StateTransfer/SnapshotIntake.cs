using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Transport;

namespace RaftKv.Node.Driver.StateTransfer;

/// <summary>Passes a snapshot from the transport to the state machine's receiver, and reports progress to the driver.</summary>
/// <param name="receiver">Receives the snapshot. The caller retains ownership.</param>
/// <param name="fetch">The fetch number, which the reports carry.</param>
/// <param name="answer">Receives the reports.</param>
internal sealed class SnapshotIntake(IMachineReceiver receiver, long fetch, Action<NodeInput> answer) : ISnapshotSink
{
    private SnapshotDescription? _description;

    /// <inheritdoc/>
    /// <value>Always null. Each fetch starts from the beginning, and only a reconnection within a fetch resumes.</value>
    public SnapshotHolding? Held => null;

    /// <inheritdoc/>
    public void ReadBack(long offset, Span<byte> destination) =>
        throw new InvalidOperationException("No snapshot data has been received, so none can be read back.");

    /// <inheritdoc/>
    public void Begin(SnapshotDescription description, long offset)
    {
        ArgumentNullException.ThrowIfNull(description);
        _description = description;
        if (offset == 0)
            receiver.Begin(description.Length);
        ReportProgress(offset);
    }

    /// <inheritdoc/>
    public void Write(long offset, ReadOnlySpan<byte> bytes)
    {
        receiver.Write(offset, bytes);
        ReportProgress(offset + bytes.Length);
    }

    /// <inheritdoc/>
    public void Complete()
    {
        receiver.Verify();
        answer(new StateFetchedInput(fetch, _description!));
    }

    /// <inheritdoc/>
    public void Abort(string reason) => answer(new StateFailedInput(fetch, reason));

    private void ReportProgress(long bytes) => answer(new StateProgressedInput(fetch, bytes) { LastIncludedIndex = _description!.Position.Index });
}
