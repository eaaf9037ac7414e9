using System.Runtime.CompilerServices;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Coordination;

/// <summary>A service registry, which lists the live instances of each service.</summary>
public sealed class Services
{
    private readonly IKeyValueStore _store;
    private readonly TimeProvider _timeProvider;
    private readonly RestoredLeaseVerifier _restoredLeaseVerifier;
    private readonly Func<string, DistributedWaitQueue> _createWaitQueue;

    internal Services(
        IKeyValueStore store, TimeProvider timeProvider, RestoredLeaseVerifier restoredLeaseVerifier, Func<string, DistributedWaitQueue> waitQueue) =>
        (_store, _timeProvider, _restoredLeaseVerifier, _createWaitQueue) = (store, timeProvider, restoredLeaseVerifier, waitQueue);

    /// <summary>Registers an instance of a service. It stays registered until the result is disposed or its lease expires.</summary>
    /// <param name="name">The service's name.</param>
    /// <param name="value">The value to publish, such as an address.</param>
    /// <param name="options">How long a crashed instance stays listed.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <remarks>
    /// If the lease expires while the process is paused or disconnected, the instance registers again automatically. In an application with a host,
    /// use <c>AddServiceRegistration</c>, which also waits for a cluster that is still starting.
    /// </remarks>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    /// <exception cref="InvalidRequestException">An option is out of range.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<ServiceRegistration> RegisterAsync(
        string name, ReadOnlyMemory<byte> value, HoldOptions? options = null, CancellationToken cancellationToken = default)
    {
        HoldOptions holdOptions = options ?? HoldOptions.Default;
        CoordinationRules.ValidateOptions(holdOptions);
        ServiceRegistration registration = new(_store, WaitQueueOf(name), value.ToArray(), holdOptions.TimeToLive, _timeProvider);
        await registration.StartAsync(cancellationToken).InPlace();
        return registration;
    }

    /// <summary>Lists the instances of a service, in the order in which they registered.</summary>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<IReadOnlyList<ServiceInstance>> ListAsync(string name, CancellationToken cancellationToken = default)
    {
        DistributedWaitQueue waitQueue = WaitQueueOf(name);
        while (true)
        {
            RangeResult rangeResult = await _store.RangeAsync(
                waitQueue.Reader.Keys, new RangeOptions { SortBy = SortBy.CreateRevision }, cancellationToken).InPlace();
            KeyValue[] instances = [.. rangeResult.Items.Where(waitQueue.Reader.IsWaiterOrHolderKey)];
            if (await _restoredLeaseVerifier.WaitForUnconfirmedLeasesAsync(instances, rangeResult.Revision, cancellationToken).InPlace())
                return [.. instances.Select(static pair => new ServiceInstance(pair))];
        }
    }

    /// <summary>Yields the current instances of a service, and again after each change. Changes in quick succession may be combined.</summary>
    /// <param name="name">The service's name.</param>
    /// <param name="cancellationToken">Ends the enumeration with <see cref="OperationCanceledException"/>.</param>
    /// <remarks>The enumeration keeps retrying while the cluster is unavailable.</remarks>
    /// <exception cref="RaftKvException">The store was closed, or its member has stopped with a fault.</exception>
    public IAsyncEnumerable<IReadOnlyList<ServiceInstance>> ObserveAsync(string name, CancellationToken cancellationToken = default) =>
        ObserveAsync(WaitQueueOf(name), cancellationToken);

    /// <summary>Like <see cref="RegisterAsync"/>, but the first attempt is retried like any later one.</summary>
    internal ServiceRegistration RegisterInBackground(string name, byte[] value, TimeSpan timeToLive)
    {
        ServiceRegistration registration = new(_store, WaitQueueOf(name), value, timeToLive, _timeProvider);
        registration.StartInBackground();
        return registration;
    }

    /// <summary>Registers an instance once, for a caller that must know when the registration is lost.</summary>
    internal async ValueTask<WaitQueueEntry> RegisterOnceAsync(string name, ReadOnlyMemory<byte> value, CancellationToken cancellationToken)
    {
        WaitDeadline noDeadline = new(_timeProvider, Timeout.InfiniteTimeSpan);
        DistributedWaitQueue waitQueue = WaitQueueOf(name);
        return (await waitQueue.WaitToAcquireAsync(
            AcquisitionRule.Unlimited, value, HoldOptions.Default.TimeToLive, noDeadline, cancellationToken).InPlace())
            .WaitEntry!;
    }

    private static List<ServiceInstance> Apply(RangeUpdate update, List<ServiceInstance> known, DistributedWaitQueue waitQueue)
    {
        SortedDictionary<ReadOnlyMemory<byte>, KeyValue?> changed = new(KeyBytesComparer.Instance);
        foreach (WatchEvent change in update.Events ?? [])
            changed[change.Key] = change.Current;
        List<ServiceInstance> instances = new(known.Count + changed.Count);
        instances.AddRange(update.ReplacesAll ? [] : known.Where(instance => !changed.ContainsKey(instance.Pair.Key)));
        IEnumerable<KeyValue?> written = update.ReplacesAll ? update.Changes.Select(static change => change.Pair) : changed.Values;
        instances.AddRange(written.OfType<KeyValue>().Where(waitQueue.Reader.IsWaiterOrHolderKey).Select(static pair => new ServiceInstance(pair)));
        instances.Sort(static (left, right) => left.Since.CompareTo(right.Since));
        return instances;
    }

    private static async ValueTask<RangeUpdate> ReadUpdateAsync(RangeFollower follower)
    {
        try
        {
            return await follower.NextAsync().InPlace();
        }
        catch (ObjectDisposedException disposedException) when (TransientFailureClassifier.IsStoreClosed(disposedException))
        {
            throw KeyChangeWaiter.StoreClosedError(disposedException);
        }
        finally
        {
            // An open watch would queue each change for a slow caller.
            await follower.CloseWatchAsync().InPlace();
        }
    }

    // Resumes on the thread pool, because the caller's code follows each await.
    private async IAsyncEnumerable<IReadOnlyList<ServiceInstance>> ObserveAsync(
        DistributedWaitQueue waitQueue, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        FollowerOptions options = new(_timeProvider, static failure => failure is RaftKvException && TransientFailureClassifier.IsTransient(failure))
        {
            IsSmall = true,
        };
        RangeFollower follower = new(_store, waitQueue.Reader.Keys, options, cancellationToken);
        for (List<ServiceInstance> instances = []; ;)
        {
            RangeUpdate update = await ReadUpdateAsync(follower).ConfigureAwait(false);
            instances = Apply(update, instances, waitQueue);
            List<KeyValue> pairs = instances.ConvertAll(static instance => instance.Pair);
            bool isConfirmed = await CoordinationRules.RetryTransientFailuresAsync(
                () => _restoredLeaseVerifier.WaitForUnconfirmedLeasesAsync(pairs, update.Revision, cancellationToken), _timeProvider,
                cancellationToken).ConfigureAwait(false);
            if (isConfirmed)
                yield return instances.AsReadOnly();
            else
                follower.Reload();
        }
    }

    private DistributedWaitQueue WaitQueueOf(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        return _createWaitQueue(name);
    }
}
