using System.Runtime.CompilerServices;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Leases;

/// <summary>The cluster's leases, as one member serves them.</summary>
internal sealed class StoreLeaseService : ILeases, IDisposable
{
    private static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(LocalLeaseClock.TickMillis);
    private static readonly TimeSpan ExpiryWaitTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan SaveDeadlinesTimeoutMax = TimeSpan.FromSeconds(1);

    private readonly LazyRaftNode _node;
    private readonly StoreReader _reader;
    private readonly StoreProposer _proposer;
    private readonly LeaseManager _manager;
    private readonly LeaseRequestRouter _router;
    private readonly ITimer _tickTimer;

    // Runs on the application's clock, if leases use that clock.
    private readonly ITimer? _customClockTimer;
    private volatile bool _isClosed;

    public StoreLeaseService(
        LazyRaftNode node, StoreReader reader, StoreProposer proposer, LeaseManager manager, LeaseRequestRouter router, ExpiredKeySweepGate sweepGate,
        TimeProvider? customLeaseClock)
    {
        (_node, _reader, _proposer, _manager, _router, SweepGate) = (node, reader, proposer, manager, router, sweepGate);
        _tickTimer = node.Time.CreateTimer(static self => ((StoreLeaseService)self!).Tick(), this, TickInterval, TickInterval);
        _customClockTimer = customLeaseClock?.CreateTimer(
            static self => ((StoreLeaseService)self!).OnCustomClockTick(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _customClockTimer?.Change(TickInterval, Timeout.InfiniteTimeSpan);
    }

    /// <inheritdoc cref="LeaseManager.ExpiredCount"/>
    public long ExpiredCount => _manager.ExpiredCount;

    public ExpiredKeySweepGate SweepGate { get; }

    /// <summary>Handles a datagram from another member.</summary>
    public void Receive(NodeId from, ReadOnlyMemory<byte> datagram)
    {
        if (LeaseClockMessage.TryDecode(datagram) is { } message)
            _manager.Receive(from, message);
        else
            _router.Receive(from, datagram);
    }

    /// <summary>Starts to follow the cluster's clock as soon as the member is open, instead of at the next pass.</summary>
    public void Start() => _manager.OnLeasesChanged([]);

    /// <summary>Saves the times that only this member knows, before it stops. If that takes too long, leases last longer, as after a crash.</summary>
    public async Task SaveDeadlinesAsync(TimeSpan timeout)
    {
        Task saveTask = _manager.StopAsync();
        if (!saveTask.IsCompleted && timeout > TimeSpan.Zero)
            await saveTask.OrTimedOut(timeout < SaveDeadlinesTimeoutMax ? timeout : SaveDeadlinesTimeoutMax, _node.Time).WhenEnded().InPlace();
    }

    public ValueTask<LeaseGrant> GrantAsync(TimeSpan timeToLive, long id = 0, CancellationToken cancellationToken = default) =>
        GrantAsync(timeToLive, id, isRandomId: false, cancellationToken);

    /// <summary>Grants a lease. If a client has drawn the ID at random, the grant does not wait behind other writes.</summary>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<LeaseGrant> GrantAsync(TimeSpan timeToLive, long id, bool isRandomId, CancellationToken cancellationToken)
    {
        long timeToLiveMillis = ToValidatedTtlMillis(timeToLive);
        while (true)
        {
            long leaseId = id == 0 ? TtlLeaseIdRange.MapOutsideRange(_node.DrawNumber()) : id;
            GrantLeaseCommand command = new(leaseId, timeToLiveMillis) { HasRandomId = isRandomId || id == 0 || TtlLeaseIdRange.Contains(id) };
            StoreResult result = await _proposer.ProposeAsync(command, cancellationToken).InPlace();
            if (id == 0 && result.Status == StoreCommandStatus.LeaseTaken)
                continue;
            StoreProposer.EnsureApplied(result);
            if (_customClockTimer is not null)
                await WaitUntilLeaderKnowsLeaseAsync(leaseId, cancellationToken).InPlace();
            return new LeaseGrant { Id = leaseId, TimeToLive = TimeSpan.FromMilliseconds(timeToLiveMillis), Revision = result.Revision };
        }
    }

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<LeaseGrant> KeepAliveAsync(long id, CancellationToken cancellationToken = default)
    {
        HoldRenewalScope? hold = HoldRenewalScope.Find(id);
        (TimeSpan timeToLive, bool isKeyGone) = await RenewAsync(id, hold?.Keys ?? default, cancellationToken).InPlace();
        if (isKeyGone)
            hold!.ReportKeyGone();
        return new LeaseGrant { Id = id, TimeToLive = timeToLive };
    }

    /// <summary>Renews a lease. The leader also checks that the lease has the given keys.</summary>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<(TimeSpan TimeToLive, bool IsKeyGone)> RenewAsync(long id, HeldKeys keys, CancellationToken cancellationToken)
    {
        StoreCallDeadline deadline = _node.CallTimeout.StartDeadline();
        await _proposer.WaitForActiveFormatAsync(MachineFormat.FirstWithLeases, cancellationToken).InPlace();
        LeaderLeaseResponse response = await deadline.WithDeadline(
            _router.RequestAsync(new LeaseRequest(id, IsKeepAlive: true, keys), cancellationToken), WriteOutcome.Unknown).InPlace();
        if (response.Outcome == LeaseRequestOutcome.NotFound)
            throw StoreProposer.LeaseNotFoundError(id);
        return (TimeSpan.FromMilliseconds(response.TimeToLiveMillis), response.Outcome == LeaseRequestOutcome.KeyGone);
    }

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    public async ValueTask RevokeAsync(long id, CancellationToken cancellationToken = default)
    {
        TtlLeaseIdRange.CheckRevocation(id);
        await _proposer.RunAsync(new RevokeLeaseCommand(id), cancellationToken).InPlace();
    }

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<LeaseStatus?> GetAsync(long id, bool withKeys = false, CancellationToken cancellationToken = default)
    {
        StoreCallDeadline deadline = _node.CallTimeout.StartDeadline();
        await _proposer.WaitForActiveFormatAsync(MachineFormat.FirstWithLeases, cancellationToken).InPlace();
        LeaderLeaseResponse response = await deadline.WithDeadline(
            _router.RequestAsync(id, isKeepAlive: false, cancellationToken), WriteOutcome.NotApplied).InPlace();
        if (response.Outcome == LeaseRequestOutcome.NotFound)
            return null;
        IReadOnlyList<ReadOnlyMemory<byte>> keys = [];
        if (withKeys)
        {
            await deadline.WithDeadline(_reader.ReadBarrierAsync(cancellationToken)).InPlace();
            keys = _reader.Read(snapshot => snapshot.KeysOfLease(id));
        }
        return new LeaseStatus
        {
            Id = id,
            TimeToLive = TimeSpan.FromMilliseconds(response.TimeToLiveMillis),
            Remaining = TimeSpan.FromMilliseconds(response.RemainingMillis),
            Keys = keys,
        };
    }

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<IReadOnlyList<long>> ListAsync(CancellationToken cancellationToken = default)
    {
        await _reader.ReadBarrierAsync(cancellationToken).InPlace();
        return _reader.Read(static snapshot => snapshot.SelectBlobNames(BlobNames.LeasePrefix.Span, BlobNames.ParseLeaseId));
    }

    /// <summary>Fails all requests, because the member stops.</summary>
    public void Close(Exception reason)
    {
        _isClosed = true;
        _tickTimer.Dispose();
        _customClockTimer?.Dispose();
        _router.Close(reason);
    }

    public void Dispose() => Close(new ObjectDisposedException(nameof(KeyValueStore)));

    private void Tick()
    {
        _manager.Tick();
        _router.Tick();
        SweepGate.Tick();
    }

    // Waits for the expiries, so that they are visible when a test's call to advance the clock returns. The timer is set again each time, because a
    // fake clock would fire a periodic timer for every interval that it skips.
    private void OnCustomClockTick()
    {
        _manager.Tick();
        // A simulation has one thread, so its log cannot advance during this wait.
        if (Scheduler.FromTimeProvider(_node.Time) is ThreadScheduler)
            SpinWait.SpinUntil(() => !_manager.IsProposalInFlight || _isClosed, ExpiryWaitTimeout);
        try
        {
            _customClockTimer!.Change(TickInterval, Timeout.InfiniteTimeSpan);
        }
        catch (ObjectDisposedException) when (_isClosed)
        {
            // Some clocks throw when a disposed timer is changed.
        }
    }

    // Waits until the leader tracks the lease. A new leader loads the leases shortly after its election, and would miss time that a test skips
    // earlier.
    private async ValueTask WaitUntilLeaderKnowsLeaseAsync(long leaseId, CancellationToken cancellationToken)
    {
        try
        {
            await _router.RequestAsync(leaseId, isKeepAlive: false, cancellationToken).InPlace();
        }
        catch (RaftKvException)
        {
            // The lease is granted nevertheless, and the next leader counts its time.
        }
    }

    private static long ToValidatedTtlMillis(TimeSpan timeToLive)
    {
        if (timeToLive < TimeSpan.FromMilliseconds(1) || timeToLive > ILeases.TimeToLiveMax)
        {
            throw new InvalidRequestException(RequestError.TimeToLiveOutOfRange,
                $"The time to live is {timeToLive}, but must be between 1 ms and {ILeases.TimeToLiveMax.TotalSeconds:0} s.");
        }
        return (long)timeToLive.TotalMilliseconds;
    }
}
