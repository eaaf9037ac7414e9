using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Node.Telemetry;

namespace RaftKv.Coordination;

/// <summary>Keeps a replica in a set of partitions. Whenever it loses its lease, it starts a new <see cref="PartitionSession"/>.</summary>
internal sealed class PartitionRunner(PartitionContext context)
{
    private volatile PartitionSession? _session;

    public PartitionContext Context => context;

    /// <inheritdoc cref="PartitionSession.ReadStatus"/>
    public PartitionReplicaStatus? ReadStatus() => _session?.ReadStatus();

    /// <summary>Runs until it is stopped, or until a failure that a retry cannot cure. It may then be called again.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        context.CallerContext = ExecutionContext.Capture();
        TraceSuppressor.Suppress();
        // The partitions' work may be what frees space in a full store.
        using ReservedSpaceAccessScope reserveScope = new(ReservedSpaceAccessReason.CleanupStep);
        List<Task> closingSessions = [];
        try
        {
            while (await GrantLeaseAsync(stopping).InPlace() is { } lease)
            {
                // The store responds again, so revoking the lost lease can spare the others a whole time to live.
                CloseSession();
                _session = new PartitionSession(context, lease, stopping);
                await _session.RunAsync().InPlace();
            }
        }
        catch (ObjectDisposedException disposedException) when (TransientFailureClassifier.IsStoreClosed(disposedException))
        {
            throw KeyChangeWaiter.StoreClosedError(disposedException);
        }
        finally
        {
            CloseSession();
            await Task.WhenAll(closingSessions).InPlace();
        }

        void CloseSession()
        {
            closingSessions.RemoveAll(static closing => closing.IsCompleted);
            if (_session is { } session)
                closingSessions.Add(session.CloseAsync());
            _session = null;
        }
    }

    // The lease is new, and never returns to the pool, so that a delayed claim cannot attach a key to another hold's lease.
    private async Task<HeldLease?> GrantLeaseAsync(CancellationToken stopping)
    {
        for (RetryBackoff backoff = new(context.Clock); !stopping.IsCancellationRequested;)
        {
            try
            {
                return await context.LeasePool.ReuseOrGrantAsync(context.Settings.TimeToLive, forceNew: true, stopping).InPlace();
            }
            catch (OperationCanceledException) when (stopping.IsCancellationRequested)
            {
                break;
            }
            catch (Exception failure) when (TransientFailureClassifier.IsTransient(failure))
            {
                context.RecordWrite(failure);
            }
            await backoff.DelayAsync(stopping).WhenEnded().InPlace();
        }
        return null;
    }
}
