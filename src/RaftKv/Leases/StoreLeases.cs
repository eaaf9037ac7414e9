using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Leases;

/// <summary>The cluster's leases, as one member serves them.</summary>
internal sealed class StoreLeases : ILeases, IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(LeaseTime.TickMillis);
    private static readonly TimeSpan CatchUpTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(1);

    private readonly DeferredNode _node;
    private readonly StoreReader _reader;
    private readonly StoreProposer _proposer;
    private readonly LeaseKeeper _keeper;
    private readonly LeaseRouter _router;
    private readonly ITimer _tickTimer;

    // Runs on the application's clock, if leases use that clock.
    private readonly ITimer? _customClockTimer;
    private volatile bool _isClosed;

    public StoreLeases(DeferredNode node, KeyValueStateMachine machine, StoreReader reader, StoreProposer proposer, TimeProvider? customLeaseTime)
    {
        (_node, _reader, _proposer) = (node, reader, proposer);
        _keeper = new LeaseKeeper(node, machine, reader, proposer, customLeaseTime);
        _router = new LeaseRouter(node, _keeper, node.CallTimeout.Length, machine.WaiterOptions);
        Gate = new ExpiryGate(node, reader, _router);
        machine.LeasesChanged += _keeper.OnLeasesChanged;
        machine.KeysDetached += _keeper.OnKeysDetached;
        _tickTimer = node.Time.CreateTimer(static self => ((StoreLeases)self!).Tick(), this, Interval, Interval);
        _customClockTimer = customLeaseTime?.CreateTimer(
            static self => ((StoreLeases)self!).CatchUp(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _customClockTimer?.Change(Interval, Timeout.InfiniteTimeSpan);
    }

    /// <inheritdoc cref="LeaseKeeper.ExpiredCount"/>
    public long ExpiredCount => _keeper.ExpiredCount;

    public ExpiryGate Gate { get; }

    /// <summary>Handles a datagram from another member.</summary>
    public void Receive(NodeId from, ReadOnlyMemory<byte> datagram)
    {
        if (ClockMessage.Read(datagram) is { } message)
            _keeper.Receive(from, message);
        else
            _router.Receive(from, datagram);
    }

    /// <summary>Starts to follow the cluster's clock as soon as the member is open, instead of at the next pass.</summary>
    public void Start() => _keeper.OnLeasesChanged([]);

    /// <summary>Saves the times that only this member knows, before it stops. If that takes too long, leases last longer, as after a crash.</summary>
    public async Task SaveTimesAsync(TimeSpan timeout)
    {
        Task saved = _keeper.StopAsync();
        if (!saved.IsCompleted && timeout > TimeSpan.Zero)
            await Task.WhenAny(saved.WaitAsync(timeout < StopTimeout ? timeout : StopTimeout, _node.Time)).InPlace();
    }

    public async ValueTask<LeaseGrant> GrantAsync(TimeSpan timeToLive, long id = 0, CancellationToken cancellationToken = default)
    {
        long millis = MillisecondsOf(timeToLive);
        while (true)
        {
            long lease = id == 0 ? ExpiryLeaseIds.MapOutsideRange(_node.DrawNumber()) : id;
            StoreResult result = await _proposer.ProposeAsync(new GrantLeaseCommand(lease, millis), cancellationToken).InPlace();
            if (id == 0 && result.Status == StoreStatus.LeaseTaken)
                continue;
            StoreProposer.EnsureApplied(result);
            if (_customClockTimer is not null)
                await WaitUntilTrackedAsync(lease, cancellationToken).InPlace();
            return new LeaseGrant { Id = lease, TimeToLive = TimeSpan.FromMilliseconds(millis), Revision = result.Revision };
        }
    }

    public async ValueTask<LeaseGrant> KeepAliveAsync(long id, CancellationToken cancellationToken = default)
    {
        StoreCallDeadline deadline = _node.CallTimeout.Begin();
        await _proposer.RequireFormatAsync(MachineFormat.Second, cancellationToken).InPlace();
        LeaderLeaseResponse response = await deadline.Limit(
            _router.RequestAsync(id, isKeepAlive: true, cancellationToken), WriteOutcome.Unknown).InPlace();
        if (response.Outcome == LeaseOutcome.NotFound)
            throw StoreProposer.LeaseNotFound(id);
        return new LeaseGrant { Id = id, TimeToLive = TimeSpan.FromMilliseconds(response.TimeToLive) };
    }

    public async ValueTask RevokeAsync(long id, CancellationToken cancellationToken = default) =>
        await _proposer.RunAsync(new RevokeLeaseCommand(id), cancellationToken).InPlace();

    public async ValueTask<LeaseStatus?> GetAsync(long id, bool withKeys = false, CancellationToken cancellationToken = default)
    {
        StoreCallDeadline deadline = _node.CallTimeout.Begin();
        await _proposer.RequireFormatAsync(MachineFormat.Second, cancellationToken).InPlace();
        LeaderLeaseResponse response = await deadline.Limit(
            _router.RequestAsync(id, isKeepAlive: false, cancellationToken), WriteOutcome.NotApplied).InPlace();
        if (response.Outcome == LeaseOutcome.NotFound)
            return null;
        IReadOnlyList<ReadOnlyMemory<byte>> keys = [];
        if (withKeys)
        {
            await deadline.Limit(_reader.BarrierAsync(cancellationToken)).InPlace();
            keys = _reader.Read(snapshot => snapshot.KeysOfLease(id));
        }
        return new LeaseStatus
        {
            Id = id,
            TimeToLive = TimeSpan.FromMilliseconds(response.TimeToLive),
            Remaining = TimeSpan.FromMilliseconds(response.Remaining),
            Keys = keys,
        };
    }

    public async ValueTask<IReadOnlyList<long>> ListAsync(CancellationToken cancellationToken = default)
    {
        await _reader.BarrierAsync(cancellationToken).InPlace();
        return _reader.Read(static snapshot => LeaseRecord.ReadAll(snapshot).ConvertAll(static lease => lease.Id));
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
        _keeper.Tick();
        _router.Tick();
        Gate.Tick();
    }

    // Waits for the expiries, so that they are visible when a test's call to advance the clock returns. The timer is set again each time, because a
    // fake clock would fire a periodic timer for every interval that it skips.
    private void CatchUp()
    {
        _keeper.Tick();
        // A simulation has one thread, so its log cannot advance during this wait.
        if (Scheduler.Of(_node.Time) is ThreadScheduler)
            SpinWait.SpinUntil(() => !_keeper.IsLogging || _isClosed, CatchUpTimeout);
        try
        {
            _customClockTimer!.Change(Interval, Timeout.InfiniteTimeSpan);
        }
        catch (ObjectDisposedException) when (_isClosed)
        {
            // Some clocks throw when a disposed timer is changed.
        }
    }

    // Waits until the leader tracks the lease. A new leader loads the leases shortly after its election, and would miss time that a test skips
    // earlier.
    private async ValueTask WaitUntilTrackedAsync(long lease, CancellationToken cancellationToken)
    {
        try
        {
            await _router.RequestAsync(lease, isKeepAlive: false, cancellationToken).InPlace();
        }
        catch (RaftKvException)
        {
            // The lease is granted nevertheless, and the next leader counts its time.
        }
    }

    private static long MillisecondsOf(TimeSpan timeToLive)
    {
        if (timeToLive < TimeSpan.FromMilliseconds(1) || timeToLive > ILeases.TimeToLiveMax)
        {
            throw new InvalidRequestException(RequestError.TimeToLiveOutOfRange,
                $"The time to live is {timeToLive}, but must be between 1 ms and {ILeases.TimeToLiveMax.TotalSeconds:0} s.");
        }
        return (long)timeToLive.TotalMilliseconds;
    }
}
