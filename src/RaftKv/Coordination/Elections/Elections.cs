using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;

namespace RaftKv.Coordination;

/// <summary>Leader election among the instances of an application. Candidates become the leader one at a time, in arrival order.</summary>
/// <remarks>The keys are stored under <c>name/</c>, as in etcd's <c>concurrency</c> package.</remarks>
public sealed class Elections
{
    private readonly IKeyValueStore _store;
    private readonly TimeProvider _timeProvider;
    private readonly WaitDeadline _noDeadline;
    private readonly RestoredLeaseVerifier _restoredLeaseVerifier;
    private readonly Func<string, DistributedWaitQueue> _getWaitQueue;

    internal Elections(
        IKeyValueStore store, TimeProvider timeProvider, RestoredLeaseVerifier restoredLeaseVerifier, Func<string, DistributedWaitQueue> waitQueue)
    {
        (_store, _timeProvider, _restoredLeaseVerifier, _getWaitQueue) = (store, timeProvider, restoredLeaseVerifier, waitQueue);
        _noDeadline = new WaitDeadline(timeProvider, Timeout.InfiniteTimeSpan);
    }

    /// <inheritdoc cref="LeadAsync(string, ReadOnlyMemory{byte}, HoldOptions, CancellationToken)"/>
    public IAsyncEnumerable<Leadership> LeadAsync(string name, ReadOnlyMemory<byte> value, CancellationToken stopping = default) =>
        LeadAsync(name, value, HoldOptions.Default, stopping);

    /// <summary>Campaigns in an election, and yields each time this instance becomes the leader. Do the leader's work in the loop body.</summary>
    /// <param name="name">The election's name.</param>
    /// <param name="value">The value that observers see while this instance is the leader, such as its address.</param>
    /// <param name="options">The time to live of the leadership.</param>
    /// <param name="stopping">Cancels <see cref="Hold.Lost"/> and ends the loop, without an exception.</param>
    /// <remarks>
    /// When the body returns, the instance resigns and campaigns again, behind the other candidates. No other instance becomes the leader before the
    /// body returns, unless the leadership was lost. The loop keeps retrying while the cluster is unavailable. If the body throws, the instance
    /// resigns and the loop ends.
    /// </remarks>
    /// <exception cref="RaftKvException">The store was closed, or its member has stopped with a fault.</exception>
    public IAsyncEnumerable<Leadership> LeadAsync(
        string name, ReadOnlyMemory<byte> value, HoldOptions options, CancellationToken stopping = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        DistributedWaitQueue waitQueue = GetWaitQueue(name);
        CoordinationRules.ValidateOptions(options);
        return RunElectionLoopAsync(waitQueue, value.ToArray(), options, stopping);
    }

    /// <summary>Returns the current leader, or null if there is none.</summary>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<ElectedLeader?> GetLeaderAsync(string name, CancellationToken cancellationToken = default)
    {
        (KeyValue? leaderPair, _) = await ReadLeaderAsync(GetWaitQueue(name), cancellationToken).InPlace();
        return leaderPair is null ? null : new ElectedLeader(leaderPair);
    }

    /// <summary>Yields the current leader, and then each new leader or published value. Changes in quick succession may be combined.</summary>
    /// <param name="name">The election's name.</param>
    /// <param name="cancellationToken">Ends the enumeration with <see cref="OperationCanceledException"/>.</param>
    /// <remarks>The enumeration keeps retrying while the cluster is unavailable.</remarks>
    /// <exception cref="RaftKvException">The store was closed, or its member has stopped with a fault.</exception>
    public IAsyncEnumerable<ElectedLeader> ObserveAsync(string name, CancellationToken cancellationToken = default) =>
        ObserveAsync(GetWaitQueue(name), cancellationToken);

    // This iterator and the leadership iterator resume on the thread pool, because the caller's code follows and must not run on the library's
    // threads.
    private async IAsyncEnumerable<ElectedLeader> ObserveAsync(
        DistributedWaitQueue waitQueue, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        long lastYieldedModRevision = 0;
        RetryBackoff backoff = new(_timeProvider);
        while (true)
        {
            (KeyValue? leaderPair, long revision) = await CoordinationRules.RetryTransientFailuresAsync(
                () => ReadLeaderAsync(waitQueue, cancellationToken), _timeProvider, cancellationToken).ConfigureAwait(false);
            if (leaderPair is not null && leaderPair.ModRevision != lastYieldedModRevision)
            {
                lastYieldedModRevision = leaderPair.ModRevision;
                yield return new ElectedLeader(leaderPair);
            }
            // While there is a leader, changes of the other candidates' keys do not matter.
            KeyRange watchedKeys = leaderPair is null ? waitQueue.Reader.Keys : KeyRange.Single(leaderPair.Key);
            try
            {
                await KeyChangeWaiter.WaitForChangeAsync(_store, watchedKeys, revision, onlyDeletes: false, cancellationToken).ConfigureAwait(false);
            }
            catch (RaftKvException failure) when (TransientFailureClassifier.IsOutage(failure))
            {
                await backoff.DelayAsync(cancellationToken).ConfigureAwait(false);
            }
        }
    }

    private async ValueTask<(KeyValue? First, long Revision)> ReadLeaderAsync(DistributedWaitQueue waitQueue, CancellationToken cancellationToken)
    {
        while (true)
        {
            (KeyValue? leaderPair, long revision) = await waitQueue.Reader.ReadFirstContenderAsync(cancellationToken).InPlace();
            if (leaderPair is null || await _restoredLeaseVerifier.WaitForUnconfirmedLeasesAsync([leaderPair], revision, cancellationToken).InPlace())
                return (leaderPair, revision);
        }
    }

    private async IAsyncEnumerable<Leadership> RunElectionLoopAsync(
        DistributedWaitQueue waitQueue, ReadOnlyMemory<byte> value, HoldOptions options, [EnumeratorCancellation] CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested)
        {
            if (await CampaignAsync(waitQueue, value, options.TimeToLive, stopping).ConfigureAwait(false) is not { } entry)
                continue;
            Leadership leadership = new(entry);
            _ = LogLeadershipAsync(options.HolderName, waitQueue.Name, entry);
            try
            {
                // Stopping only notifies the loop body. The instance stays the leader until the body returns.
                using CancellationTokenRegistration registration = stopping.UnsafeRegister(
                    static hold => ((WaitQueueEntry)hold!).NotifyStopping(), entry);
                yield return leadership;
            }
            finally
            {
                await leadership.DisposeAsync().ConfigureAwait(false);
            }
        }
    }

    // The end is logged when it happens, because the loop body may return much later.
    private async Task LogLeadershipAsync(string candidate, string election, WaitQueueEntry entry)
    {
        ILogger logger = StoreContext.Of(_store).Logger;
        CoordinationLog.LeadershipStarted(logger, candidate, election, entry.CreateRevision);
        TaskCompletionSource<HoldEndReason> ended = new();
        entry.ObserveEnd(election, (_, endReason) => ended.SetResult(endReason));
        HoldEndReason reason = await ended.Task.InPlace();
        if (reason.IsLoss)
            CoordinationLog.LeadershipLost(logger, candidate, election, entry.CreateRevision, reason.Text);
        else
            CoordinationLog.LeadershipEnded(logger, candidate, election, entry.CreateRevision, reason.Text);
    }

    private async ValueTask<WaitQueueEntry?> CampaignAsync(
        DistributedWaitQueue waitQueue, ReadOnlyMemory<byte> value, TimeSpan timeToLive, CancellationToken stopping)
    {
        try
        {
            return (await CoordinationRules.RetryTransientFailuresAsync(
                () => waitQueue.WaitToAcquireAsync(AcquisitionRule.Exclusive, value, timeToLive, _noDeadline, stopping), _timeProvider,
                stopping).InPlace()).WaitEntry;
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            return null;
        }
    }

    private DistributedWaitQueue GetWaitQueue(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        return _getWaitQueue(name);
    }
}
