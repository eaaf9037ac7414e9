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
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(LeaseTime.PassMillis);
    private static readonly TimeSpan CatchUpMax = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan StopMax = TimeSpan.FromSeconds(1);

    private readonly OpeningNode _node;
    private readonly StoreReader _reader;
    private readonly StoreProposer _proposer;
    private readonly LeaseKeeper _keeper;
    private readonly LeaseRoute _route;
    private readonly ITimer _passes;

    // Runs on the application's clock, if leases use that clock.
    private readonly ITimer? _advances;
    private volatile bool _isClosed;

    public StoreLeases(OpeningNode node, KeyValueStateMachine machine, StoreReader reader, StoreProposer proposer, TimeProvider? given)
    {
        (_node, _reader, _proposer) = (node, reader, proposer);
        _keeper = new LeaseKeeper(node, machine, reader, proposer, given);
        _route = new LeaseRoute(node, _keeper, node.CallTimeout.Length, machine.Waiting);
        Gate = new ExpiryGate(node, reader, _route);
        machine.LeasesChanged += _keeper.Changed;
        machine.KeysDetached += _keeper.Detached;
        _passes = node.Time.CreateTimer(static self => ((StoreLeases)self!).Pass(), this, Interval, Interval);
        _advances = given?.CreateTimer(static self => ((StoreLeases)self!).CatchUp(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _advances?.Change(Interval, Timeout.InfiniteTimeSpan);
    }

    /// <inheritdoc cref="LeaseKeeper.Expired"/>
    public long Expired => _keeper.Expired;

    public ExpiryGate Gate { get; }

    /// <summary>Handles a datagram from another member.</summary>
    public void Hear(NodeId from, ReadOnlyMemory<byte> datagram)
    {
        if (ClockMessage.Read(datagram) is { } message)
            _keeper.Receive(from, message);
        else
            _route.Hear(from, datagram);
    }

    /// <summary>Starts to follow the cluster's clock as soon as the member is open, instead of at the next pass.</summary>
    public void Start() => _keeper.Changed([]);

    /// <summary>Saves the times that only this member knows, before it stops. If that takes too long, leases last longer, as after a crash.</summary>
    public async Task SaveTimesAsync(TimeSpan timeout)
    {
        Task saved = _keeper.StopAsync();
        if (!saved.IsCompleted && timeout > TimeSpan.Zero)
            await Task.WhenAny(saved.WaitAsync(timeout < StopMax ? timeout : StopMax, _node.Time)).InPlace();
    }

    public async ValueTask<LeaseGrant> GrantAsync(TimeSpan timeToLive, long id = 0, CancellationToken cancellationToken = default)
    {
        long millis = MillisecondsOf(timeToLive);
        while (true)
        {
            long lease = id == 0 ? ExpiryLeaseIds.Outside(_node.DrawNumber()) : id;
            StoreResult result = await _proposer.AskAsync(new GrantLeaseCommand(lease, millis), cancellationToken).InPlace();
            if (id == 0 && result.Status == StoreStatus.LeaseTaken)
                continue;
            StoreProposer.Accept(result);
            if (_advances is not null)
                await UntilCountedAsync(lease, cancellationToken).InPlace();
            return new LeaseGrant { Id = lease, TimeToLive = TimeSpan.FromMilliseconds(millis), Revision = result.Revision };
        }
    }

    public async ValueTask<LeaseGrant> KeepAliveAsync(long id, CancellationToken cancellationToken = default)
    {
        CallDeadline deadline = _node.CallTimeout.Begin();
        await _proposer.RequireAsync(MachineFormat.Second, cancellationToken).InPlace();
        LeaseAnswer answer = await deadline.Limit(_route.AskAsync(id, keepsAlive: true, cancellationToken), WriteOutcome.Unknown).InPlace();
        if (answer.Verdict == LeaseVerdict.NotFound)
            throw StoreProposer.LeaseNotFound(id);
        return new LeaseGrant { Id = id, TimeToLive = TimeSpan.FromMilliseconds(answer.TimeToLive) };
    }

    public async ValueTask RevokeAsync(long id, CancellationToken cancellationToken = default) =>
        await _proposer.RunAsync(new RevokeLeaseCommand(id), cancellationToken).InPlace();

    public async ValueTask<LeaseStatus?> GetAsync(long id, bool withKeys = false, CancellationToken cancellationToken = default)
    {
        CallDeadline deadline = _node.CallTimeout.Begin();
        await _proposer.RequireAsync(MachineFormat.Second, cancellationToken).InPlace();
        LeaseAnswer answer = await deadline.Limit(_route.AskAsync(id, keepsAlive: false, cancellationToken), WriteOutcome.NotApplied).InPlace();
        if (answer.Verdict == LeaseVerdict.NotFound)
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
            TimeToLive = TimeSpan.FromMilliseconds(answer.TimeToLive),
            Remaining = TimeSpan.FromMilliseconds(answer.Remaining),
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
        _passes.Dispose();
        _advances?.Dispose();
        _route.Close(reason);
    }

    public void Dispose() => Close(new ObjectDisposedException(nameof(KeyValueStore)));

    private void Pass()
    {
        _keeper.Pass();
        _route.Tick();
        Gate.Pass();
    }

    // Waits for the expiries, so that they are visible when a test's call to advance the clock returns. The timer is set again each time, because a
    // fake clock would fire a periodic timer for every interval that it skips.
    private void CatchUp()
    {
        _keeper.Pass();
        // A simulation has one thread, so its log cannot advance during this wait.
        if (Scheduler.Of(_node.Time) is ThreadScheduler)
            SpinWait.SpinUntil(() => !_keeper.IsLogging || _isClosed, CatchUpMax);
        try
        {
            _advances!.Change(Interval, Timeout.InfiniteTimeSpan);
        }
        catch (ObjectDisposedException) when (_isClosed)
        {
            // Some clocks throw when a disposed timer is changed.
        }
    }

    // Waits until the leader tracks the lease. A new leader loads the leases shortly after its election, and would miss time that a test skips
    // earlier.
    private async ValueTask UntilCountedAsync(long lease, CancellationToken cancellationToken)
    {
        try
        {
            await _route.AskAsync(lease, keepsAlive: false, cancellationToken).InPlace();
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
