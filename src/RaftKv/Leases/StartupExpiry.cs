using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Transactions;

namespace RaftKv.Leases;

/// <summary>Makes the first requests after a start wait until the leader has deleted the keys that expired while the cluster was down.</summary>
internal sealed class StartupExpiry(OpeningNode node, StoreReader reader, LeaseRoute route)
{
    private readonly Lock _lock = new();
    private Task? _attempt;
    private volatile bool _isDone;
    private volatile bool _hasLocalReadWaited;

    public bool IsDone => _isDone;

    /// <summary>Makes a command wait if its result or effect can depend on an expired key.</summary>
    public ValueTask DelayAsync(StoreCommand command, CancellationToken cancellationToken) =>
        !_isDone && Reads(command) ? WaitAsync(cancellationToken) : ValueTask.CompletedTask;

    /// <exception cref="RaftKvException">No leader responded in time.</exception>
    public async ValueTask WaitAsync(CancellationToken cancellationToken)
    {
        for (bool mayRetry = true; !_isDone; mayRetry = false)
        {
            Task attempt = Join(out bool isOwn);
            await Task.WhenAny(attempt).WaitAsync(cancellationToken).InPlace();
            // Throw, unless another call started the failed attempt. This call then has time left, and retries once.
            if (isOwn || !mayRetry)
                await attempt.InPlace();
        }
    }

    /// <summary>Prepares a serializable read. It must work without a quorum, so it waits only on a sole voter, and only for one attempt.</summary>
    public async ValueTask WaitIfAloneAsync(CancellationToken cancellationToken)
    {
        await node.UntilOpenAsync(cancellationToken).InPlace();
        if (IsAlone() && HasExpiringKeys())
            await Task.WhenAny(Join(out _)).WaitAsync(cancellationToken).InPlace();
        _hasLocalReadWaited = true;
    }

    /// <summary>Whether a serializable read must call <see cref="WaitIfAloneAsync"/>.</summary>
    public bool DelaysLocalRead() => !node.IsOpen || (!_isDone && !_hasLocalReadWaited && IsAlone());

    private static bool Reads(StoreCommand command) => command switch
    {
        PutCommand put => Reads(put.Operation),
        OperationCommand run => run.Operation is not PutOperation single || Reads(single),
        _ => false,
    };

    private static bool Reads(PutOperation put) => put.ReturnPrevious || put.KeepsValue || put.KeepsLease;

    private bool IsAlone() => node.Status is var status && status.Raft.Configuration.Voters is [var voter] && voter == status.NodeId;

    private bool HasExpiringKeys() => reader.Read(static view => view.ListBlobs(BlobNames.ExpiryLeases.Span, default, 1).Count > 0);

    // Concurrent requests share one attempt.
    private Task Join(out bool isOwn)
    {
        TaskCompletionSource attempt = new();
        lock (_lock)
        {
            isOwn = _attempt is not { IsCompleted: false };
            if (!isOwn)
                return _attempt!;
            _attempt = attempt.Task;
        }
        _ = AttemptAsync().ContinueWith(
            ended =>
            {
                attempt.SetFromTask(ended);
                // Mark the exception as observed, because every caller may have been canceled.
                return attempt.Task.Exception;
            },
            default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        return attempt.Task;
    }

    private async Task AttemptAsync()
    {
        await reader.BarrierAsync(CancellationToken.None).InPlace();
        try
        {
            // The leader delays its response for the reserved ID ExpiryLeaseIds.First until the expired keys are deleted.
            if (HasExpiringKeys())
            {
                await route.AskAsync(ExpiryLeaseIds.First, keepsAlive: false, CancellationToken.None).InPlace();
                await reader.BarrierAsync(CancellationToken.None).InPlace();
            }
        }
        catch (RaftKvException failed) when (failed.Outcome != WriteOutcome.NotApplied)
        {
            string message = $"The leader did not confirm that expired keys are deleted ({failed.Error}); nothing was changed. Try again.";
            throw new RaftKvException(message, WriteOutcome.NotApplied, failed.LeaderHint, failed) { Error = failed.Error };
        }
        _isDone = true;
    }
}
