using RaftKv.Calls;
using RaftKv.Node.Limits;

namespace RaftKv.Client.Calls;

/// <summary>Admits a client's calls. Await its methods in place, so that waiters are sent in the order of their admission.</summary>
internal sealed class ClientAdmission
{
    private const long WindowBytesMax = 32 * 1024 * 1024;
    private const int WaitingMemoryDivisor = 8;

    private readonly AdmissionQueue _renewals;

    public ClientAdmission(CallTimeout timeout, OverloadReporter reporter)
    {
        long waitingBytesMax = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / WaitingMemoryDivisor;
        Queues = new WriteQueues(timeout, WindowBytesMax, waitingBytesMax, reporter, ClusterLoad.ReadBytes, member: null);
        _renewals = Queues.CreateQueue((long)Leases.LeaseRequestRouter.OpenCallsMax * AdmissionQueue.OverheadBytes);
    }

    public WriteQueues Queues { get; }

    public ClusterLoadEstimator ClusterLoad { get; } = new();

    /// <summary>Whether the current call is a later step of an admitted write.</summary>
    public bool IsLaterStep
    {
        get
        {
            using AdmissionTicket? ticket = AdmissionTicket.TryJoinCurrent(Queues.Writes);
            return ticket is not null;
        }
    }

    public ValueTask<AdmittedCall> AdmitWriteAsync(long payloadBytes, bool canGrowStore, LazyWriteKeys keys, CancellationToken cancellationToken) =>
        AdmitAsync(Queues.Writes, payloadBytes, canGrowStore, keys, cancellationToken);

    /// <summary>A caller that has chosen a lease's ID may have sent other writes about that lease, so its grant keeps its place among them.</summary>
    public ValueTask<AdmittedCall> AdmitGrantAsync(bool hasRandomId, CancellationToken cancellationToken) =>
        AdmitAsync(hasRandomId && !IsLaterStep ? Queues.Grants : Queues.Writes, 0, canGrowStore: true, keys: default, cancellationToken);

    public ValueTask<AdmittedCall> AdmitRenewalAsync(CancellationToken cancellationToken) =>
        AdmitAsync(_renewals, 0, canGrowStore: true, keys: default, cancellationToken);

    /// <inheritdoc cref="AdmissionQueue.Stop"/>
    public void Stop()
    {
        Queues.Stop();
        _renewals.Stop();
    }

    private async ValueTask<AdmittedCall> AdmitAsync(
        AdmissionQueue queue, long payloadBytes, bool canGrowStore, LazyWriteKeys keys, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        AdmissionTicket ticket =
            queue.TryEnter(payloadBytes) ?? await queue.EnterAsync(new(payloadBytes, WriteQueues.KindOf(canGrowStore), keys, token), token).InPlace();
        return new AdmittedCall(ticket, Queues.Timeout.TimeProvider, token);
    }
}
