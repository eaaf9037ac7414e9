using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Node.Limits;
using RaftKv.Raft;

namespace RaftKv.Calls;

/// <summary>The admission queues of a member's store, or of a client.</summary>
internal sealed class WriteQueues
{
    // Smaller writes do not count toward the memory limit for requests, so that limit never rejects them.
    private const int LargeWriteBytesMin = 16 * 1024;

    private readonly long _windowBytesMax;
    private readonly Func<long> _getClusterBytes;
    private readonly IRaftNode? _member;
    private readonly ApplyLagMeter _applyLag;
    private volatile bool _isStopped;
    private long _largeWriteBytes;

    /// <summary>Creates empty queues.</summary>
    /// <param name="timeout">The request timeout.</param>
    /// <param name="windowBytesMax">The largest window.</param>
    /// <param name="waitingBytesMax">The memory for waiting writes.</param>
    /// <param name="reporter">Makes overload visible.</param>
    /// <param name="getClusterBytes">See <see cref="AdmissionQueue.GetClusterBytes"/>.</param>
    /// <param name="member">The store's node, or null for a client.</param>
    public WriteQueues(
        CallTimeout timeout, long windowBytesMax, long waitingBytesMax, OverloadReporter reporter, Func<long> getClusterBytes, IRaftNode? member)
    {
        Timeout = timeout;
        Reporter = reporter;
        _windowBytesMax = windowBytesMax;
        _getClusterBytes = getClusterBytes;
        _member = member;
        _applyLag = new ApplyLagMeter(timeout.TimeProvider);
        Writes = CreateQueue(waitingBytesMax);
        Grants = CreateQueue(waitingBytesMax / 2);
    }

    public CallTimeout Timeout { get; }

    public OverloadReporter Reporter { get; }

    /// <summary>The limit for all large writes that wait for admission or for their results.</summary>
    public long LargeWriteBytesMax { get; init; } = long.MaxValue;

    /// <summary>All writes except <see cref="Grants"/>.</summary>
    public AdmissionQueue Writes { get; }

    /// <summary>Grants of new leases. They do not wait behind data, because a holder counts a lease's time from the start of its call.</summary>
    public AdmissionQueue Grants { get; }

    /// <summary>Whether writes wait for admission.</summary>
    public bool HasWaitingWrites => Writes.WaitingCount > 0;

    /// <summary>Classifies a write. Any write that cannot add data may be a release, and so may one that uses the store's reserve.</summary>
    public static AdmissionKind KindOf(bool canGrowStore) =>
        canGrowStore && ReservedSpaceAccessScope.CurrentReason == ReservedSpaceAccessReason.None ? AdmissionKind.Ordinary : AdmissionKind.Release;

    /// <summary>Returns how far the member is behind with applying, which a new write must wait for. It is zero for a client.</summary>
    public TimeSpan MeasureApplyLag() => _member?.Status.Raft is { } raft ? _applyLag.Measure(raft.Commit, raft.Applied) : TimeSpan.Zero;

    /// <summary>Admits a call that has several steps and owns its data. It then calls <see cref="AdmissionTicket.ShareWithLaterSteps"/>.</summary>
    /// <remarks>Call it from an <c>async</c> method, before its first <c>await</c>.</remarks>
    public ValueTask<AdmissionTicket> AdmitAsync(long payloadBytes, LazyWriteKeys keys, CancellationToken cancellationToken)
    {
        AmbientContext.ResumeFlow();
        if (Writes.TryEnter(payloadBytes) is { } ticket)
            return new(ticket);
        AdmissionRequest request = new(payloadBytes, KindOf(canGrowStore: true), keys, cancellationToken);
        return payloadBytes < LargeWriteBytesMin ? Writes.EnterAsync(request, cancellationToken) : WaitAsLargeWriteAsync(request);
    }

    /// <summary>Counts a write toward <see cref="LargeWriteBytesMax"/>. Returns the argument for <see cref="ReleaseMemory"/>.</summary>
    /// <exception cref="RaftKvException">The limit is reached. The write cannot wait, because it must be copied before its call returns.</exception>
    public long ReserveMemory(long payloadBytes)
    {
        if (payloadBytes < LargeWriteBytesMin)
            return 0;
        if (Interlocked.Add(ref _largeWriteBytes, payloadBytes) <= LargeWriteBytesMax)
            return payloadBytes;
        // New calls must not take the memory from one that has been admitted.
        using AdmissionTicket? ticket = AdmissionTicket.TryJoinCurrent(Writes);
        if (ticket is not null)
            return payloadBytes;
        ReleaseMemory(payloadBytes);
        throw Reporter.Refuse("Large writes in flight are using all the memory that MemoryBudgetBytes allows for them.");
    }

    public void ReleaseMemory(long reservedBytes)
    {
        if (reservedBytes > 0)
            Interlocked.Add(ref _largeWriteBytes, -reservedBytes);
    }

    /// <summary>Creates another queue, for calls that have a bottleneck of their own.</summary>
    /// <param name="waitingBytesMax">The memory for its waiters.</param>
    /// <param name="appliedCommands">For the queue of an object, counts the commands of all its replicas.</param>
    /// <param name="getWaitLimit">See <see cref="AdmissionQueue.GetWaitLimit"/>.</param>
    public AdmissionQueue CreateQueue(long waitingBytesMax, AppliedBytesCounter? appliedCommands = null, Func<TimeSpan>? getWaitLimit = null)
    {
        AdmissionQueue queue = new(Timeout.TimeProvider, Timeout.Duration, _windowBytesMax, Reporter, feedsAnotherWindow: appliedCommands is not null)
        {
            RunsApplicationCommands = appliedCommands is not null,
            WaitingBytesMax = waitingBytesMax,
            GetClusterBytes = appliedCommands is null ? _getClusterBytes : appliedCommands.Read,
            IsLeader = _member is { } member ? () => member.Status.Raft.Role == Role.Leader : null,
            IsLinkCongested = appliedCommands is null ? () => _member?.Status.IsLeaderLinkCongested == true : null,
            IgnoresPauses = _member is not null,
            LostWrites = _member is null ? new LostWriteDetector() : null,
            FindOutage = Timeout.FindOutage,
            GetWaitLimit = getWaitLimit,
        };
        if (_isStopped)
            queue.Stop();
        return queue;
    }

    /// <inheritdoc cref="AdmissionQueue.DrainAsync"/>
    public Task DrainAsync(TimeSpan duration) => Task.WhenAll(Writes.DrainAsync(duration), Grants.DrainAsync(duration));

    /// <inheritdoc cref="AdmissionQueue.Stop"/>
    public void Stop()
    {
        _isStopped = true;
        Writes.Stop();
        Grants.Stop();
    }

    private async ValueTask<AdmissionTicket> WaitAsLargeWriteAsync(AdmissionRequest request)
    {
        long reservedBytes = ReserveMemory(request.PayloadBytes);
        try
        {
            return await Writes.EnterAsync(request, request.CallerToken).InPlace();
        }
        finally
        {
            ReleaseMemory(reservedBytes);
        }
    }
}
