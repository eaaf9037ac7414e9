using RaftKv.Commands;
using RaftKv.Node.Limits;

namespace RaftKv.Calls;

/// <summary>The admission queues of a member's store, or of a client.</summary>
internal sealed class WriteQueues
{
    // Smaller writes do not count toward the memory limit for requests, so that limit never rejects them.
    private const int LargeWriteBytesMin = 16 * 1024;

    private readonly long _windowBytesMax;
    private readonly Func<ClusterActivity>? _getActivity;
    private long _largeWriteBytes;

    /// <summary>Creates empty queues.</summary>
    /// <param name="timeout">The request timeout.</param>
    /// <param name="windowBytesMax">The largest window.</param>
    /// <param name="waitingBytesMax">The memory for waiting writes.</param>
    /// <param name="reporter">Makes overload visible.</param>
    /// <param name="getActivity">See <see cref="AdmissionQueue.GetActivity"/>.</param>
    public WriteQueues(
        CallTimeout timeout, long windowBytesMax, long waitingBytesMax, OverloadReporter reporter, Func<ClusterActivity>? getActivity = null)
    {
        Timeout = timeout;
        Reporter = reporter;
        _windowBytesMax = windowBytesMax;
        _getActivity = getActivity;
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

    /// <summary>Classifies a write. Any write that cannot add data may be a release, and so may one that uses the store's reserve.</summary>
    public static AdmissionKind KindOf(bool canGrowStore) =>
        canGrowStore && ReservedSpaceAccessScope.CurrentReason == ReservedSpaceAccessReason.None ? AdmissionKind.Ordinary : AdmissionKind.Release;

    /// <summary>Admits a call that has several steps and owns its data. It then calls <see cref="AdmissionTicket.ShareWithLaterSteps"/>.</summary>
    public ValueTask<AdmissionTicket> AdmitAsync(long payloadBytes, CancellationToken cancellationToken) =>
        Writes.TryEnter(payloadBytes) is { } ticket ? new(ticket)
        : payloadBytes < LargeWriteBytesMin ? Writes.EnterAsync(payloadBytes, KindOf(canGrowStore: true), cancellationToken)
        : WaitAsLargeWriteAsync(payloadBytes, cancellationToken);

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
    public AdmissionQueue CreateQueue(long waitingBytesMax, bool runsApplicationCommands = false) => new(
        Timeout.TimeProvider, Timeout.Duration, _windowBytesMax, Reporter)
    {
        RunsApplicationCommands = runsApplicationCommands,
        WaitingBytesMax = waitingBytesMax,
        GetActivity = _getActivity,
        FindOutage = Timeout.FindOutage,
    };

    /// <inheritdoc cref="AdmissionQueue.DrainAsync"/>
    public Task DrainAsync(TimeSpan duration) => Task.WhenAll(Writes.DrainAsync(duration), Grants.DrainAsync(duration));

    /// <inheritdoc cref="AdmissionQueue.Stop"/>
    public void Stop()
    {
        Writes.Stop();
        Grants.Stop();
    }

    private async ValueTask<AdmissionTicket> WaitAsLargeWriteAsync(long payloadBytes, CancellationToken cancellationToken)
    {
        long reservedBytes = ReserveMemory(payloadBytes);
        try
        {
            return await Writes.EnterAsync(payloadBytes, KindOf(canGrowStore: true), cancellationToken).InPlace();
        }
        finally
        {
            ReleaseMemory(reservedBytes);
        }
    }
}
