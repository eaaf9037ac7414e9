using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>A simulation workload for your own state machine. You define how to open it, what clients do, and its invariants.</summary>
/// <typeparam name="TMachine">The machine.</typeparam>
public abstract class MachineWorkload<TMachine> : Workload
    where TMachine : class, IStateMachine
{
    private BatchFingerprintComparer? _comparer;

    /// <summary>The maximum number of concurrent clients.</summary>
    /// <value>Default 4.</value>
    protected virtual int Clients => 4;

    /// <summary>
    /// How many fingerprints a run may take after batches. Intact members whose batches end at the same index must have the same fingerprint. A
    /// failure reports that index and the last one at which they were equal. The fingerprint must then depend only on the applied commands.
    /// </summary>
    /// <value>Default 0: states are compared only at the end of a run, when a snapshot may have replaced a wrong one. 10,000 suits most runs.</value>
    protected virtual int BatchFingerprintsMax => 0;

    /// <summary>Opens a member's state machine. An in-memory one starts empty each time, and is rebuilt from the log.</summary>
    /// <param name="directory">The member's directory. Flushed data survives its crashes.</param>
    protected abstract TMachine Open(IStorageDirectory directory);

    /// <summary>Runs one client action, usually a command or a read that you choose with <see cref="SimulatedClient{TMachine}.Random"/>.</summary>
    protected abstract Task ActAsync(SimulatedClient<TMachine> client);

    /// <summary>
    /// Throws if the state machine violates an invariant. It is called after each applied batch, except on a member whose state the simulator has
    /// deliberately corrupted.
    /// </summary>
    protected abstract void Check(TMachine machine);

    /// <summary>Returns a short summary of the whole state. It must be identical on all members at the end of a run.</summary>
    protected abstract string Fingerprint(TMachine machine);

    /// <inheritdoc/>
    internal sealed override IStateMachine Open(NodeId member, IStorageDirectory directory) => Open(directory);

    /// <inheritdoc/>
    internal sealed override void Close(NodeId member, IStateMachine machine) => (machine as IDisposable)?.Dispose();

    /// <inheritdoc/>
    internal sealed override string Draw(SplittableRandom random, int members, long number)
    {
        ArgumentNullException.ThrowIfNull(random);
        return FormattableString.Invariant($"c{1 + random.Next(Clients)} {1 + random.Next(members)} act {number}");
    }

    /// <inheritdoc/>
    internal sealed override Task ActAsync(string client, SimulatedNode node, string words, SplittableRandom random) =>
        ActAsync(new SimulatedClient<TMachine>(client, node, random) { CreateTrustTracker = CreateTrustTracker });

    /// <summary>
    /// Runs a client action. If your actions are mostly reads, override it to write, because members compare their states only while there are
    /// writes.
    /// </summary>
    /// <inheritdoc/>
    internal override Task WriteAsync(SimulatedNode node) =>
        ActAsync(new SimulatedClient<TMachine>("waker", node, new SplittableRandom((ulong)NowMicros)) { CreateTrustTracker = CreateTrustTracker });

    /// <inheritdoc/>
    internal sealed override void Check(SimulatedNode node)
    {
        ArgumentNullException.ThrowIfNull(node);
        Check((TMachine)node.Machine!);
    }

    /// <inheritdoc/>
    internal sealed override Task<bool> ProbeAsync(SimulatedNode node) =>
        new SimulatedClient<TMachine>("probe", node, new SplittableRandom(0)) { CreateTrustTracker = CreateTrustTracker }.ReadAsync(Check);

    /// <inheritdoc/>
    internal sealed override string Fingerprint(SimulatedNode node)
    {
        ArgumentNullException.ThrowIfNull(node);
        return Fingerprint((TMachine)node.Machine!);
    }

    internal sealed override void OnIntactBatchApplied(SimulatedNode node) =>
        (_comparer ??= new BatchFingerprintComparer(BatchFingerprintsMax, Fingerprint)).Compare(node);
}
