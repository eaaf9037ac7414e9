using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Leases;

/// <summary>The leases of the cluster, from one of its members.</summary>
internal sealed class StoreLeases : ILeases, IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(LeaseTime.PassMillis);
    private static readonly TimeSpan CatchUpMax = TimeSpan.FromSeconds(5);

    private readonly IRaftNode _node;
    private readonly StoreReader _reader;
    private readonly StoreProposer _proposer;
    private readonly LeaseKeeper _keeper;
    private readonly LeaseRoute _route;
    private readonly ITimer _passes;

    // On the application's clock, if leases go by that.
    private readonly ITimer? _advances;
    private volatile bool _isClosed;

    public StoreLeases(
        IRaftNode node, KeyValueStateMachine machine, StoreReader reader, StoreProposer proposer, TimeSpan requestTimeout, TimeProvider? given)
    {
        (_node, _reader, _proposer) = (node, reader, proposer);
        _keeper = new LeaseKeeper(node, reader, proposer.TellAsync, proposer.RequestBytesMax, given);
        _route = new LeaseRoute(node, _keeper, requestTimeout, machine.Waiting);
        machine.LeasesChanged = _keeper.Changed;
        _passes = node.Time.CreateTimer(static self => ((StoreLeases)self!).Pass(), this, Interval, Interval);
        _advances = given?.CreateTimer(static self => ((StoreLeases)self!).CatchUp(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _advances?.Change(Interval, Timeout.InfiniteTimeSpan);
    }

    /// <inheritdoc cref="LeaseKeeper.Expired"/>
    public long Expired => _keeper.Expired;

    /// <inheritdoc cref="LeaseRoute.Hear"/>
    public void Hear(NodeId from, ReadOnlyMemory<byte> datagram) => _route.Hear(from, datagram);

    public async ValueTask<LeaseGrant> GrantAsync(TimeSpan timeToLive, long id = 0, CancellationToken cancellationToken = default)
    {
        long millis = MillisecondsOf(timeToLive);
        while (true)
        {
            // Positive when drawn, as etcd's are.
            long lease = id == 0 ? Math.Max(1, _node.DrawNumber() & long.MaxValue) : id;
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
        await _proposer.RequireAsync(MachineFormat.Second, cancellationToken).InPlace();
        LeaseAnswer answer = await _route.AskAsync(id, keepsAlive: true, cancellationToken).InPlace();
        if (answer.Verdict == LeaseVerdict.NotFound)
            throw StoreProposer.LeaseNotFound(id);
        return new LeaseGrant { Id = id, TimeToLive = TimeSpan.FromMilliseconds(answer.TimeToLive) };
    }

    public async ValueTask RevokeAsync(long id, CancellationToken cancellationToken = default) =>
        await _proposer.RunAsync(new RevokeLeaseCommand(id), cancellationToken).InPlace();

    public async ValueTask<LeaseStatus?> GetAsync(long id, bool withKeys = false, CancellationToken cancellationToken = default)
    {
        await _proposer.RequireAsync(MachineFormat.Second, cancellationToken).InPlace();
        LeaseAnswer answer = await _route.AskAsync(id, keepsAlive: false, cancellationToken).InPlace();
        if (answer.Verdict == LeaseVerdict.NotFound)
            return null;
        IReadOnlyList<ReadOnlyMemory<byte>> keys = [];
        if (withKeys)
        {
            await _reader.BarrierAsync(cancellationToken).InPlace();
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

    /// <summary>Ends all questions: the member stops.</summary>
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
    }

    // Whoever advanced the clock finds the leases gone whose time is over. The timer is set anew each time: a test's clock would fire a periodic
    // one for every interval of a year that is skipped.
    private void CatchUp()
    {
        _keeper.Pass();
        SpinWait.SpinUntil(() => !_keeper.IsTelling || _isClosed, CatchUpMax);
        try
        {
            _advances!.Change(Interval, Timeout.InfiniteTimeSpan);
        }
        catch (ObjectDisposedException) when (_isClosed)
        {
            // Some clocks say so when a timer has ended.
        }
    }

    // A new leader begins to count a moment after its election, and would miss time that is skipped before.
    private async ValueTask UntilCountedAsync(long lease, CancellationToken cancellationToken)
    {
        try
        {
            await _route.AskAsync(lease, keepsAlive: false, cancellationToken).InPlace();
        }
        catch (RaftKvException)
        {
            // The lease is granted all the same, and whoever leads next counts it.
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
