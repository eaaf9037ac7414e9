using Microsoft.Extensions.Logging;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Diagnostics;
using RaftKv.Housekeeping;
using RaftKv.Node;
using RaftKv.Transactions;

namespace RaftKv;

/// <summary>The context of a member in this process.</summary>
internal sealed class EmbeddedStoreContext(KeyValueStore store, StoreComponents components) : StoreContext(store), IMemberShortcuts
{
    public override bool MayBeClosed => store.IsClosed;

    public override bool HasRecentCopy => components.Node.Status.IsReady;

    public override TimeProvider Clock => components.Node.Time;

    public override TimeProvider? CustomLeaseClock => components.CustomLeaseClock;

    public override ILogger Logger => components.Logger;

    public override LockMetrics? LockMetrics => components.LockMetrics;

    public override KeyValueStoreStatus MemberStatus => components.Status;

    public override StoreDiagnostics Diagnostics => components.Diagnostics;

    public override long? ResponseBytesMax => components.Memory.AnswerBytes;

    public override RestoreRecord LastKnownRestore => store.LocalRestoreRecord;

    public bool IsShortOfSpace => components.Proposer.RefusesPuts || ((IRaftNode)components.Node).IsShortOfSpace;

    protected override WriteQueues OriginWriteQueues => components.Proposer.Queues;

    protected override LeaderLossMonitor LeaderLossMonitor => store.LeaderLossMonitor;

    public override long NextRandom() => components.Node.DrawNumber();

    public override async ValueTask<RestoreRecord> ReadRestoreAsync(CancellationToken cancellationToken) => RestoreRecord.Decode(
        (await components.Records.GetAsync(RestoreRecord.Name, serializable: false, cancellationToken).InPlace())?.Value ?? default);

    public override ValueTask<HistoryId> ReadHistoryIdAsync(CancellationToken cancellationToken) =>
        store.HistoryIdReader.ReadAsync(cancellationToken);

    public async ValueTask RevokeWithKnownKeysAsync(long id, IReadOnlyList<KeyRange> keys) => await components.Proposer
        .RunAsync(new RevokeLeaseCommand(id) { Keys = [.. keys.Select(KeyPrefix.AddTo)] }, CancellationToken.None).InPlace();

    public ValueTask TransactIgnoringResultAsync(Transaction transaction) =>
        components.Proposer.ProposeIgnoringResultAsync(new OperationCommand(Operation.Nested(KeyPrefix.AddTo(transaction))));
}
