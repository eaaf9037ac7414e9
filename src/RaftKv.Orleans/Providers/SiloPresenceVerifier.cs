using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Runtime;
using RaftKv.Coordination;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Watch;

namespace RaftKv.Orleans.Providers;

/// <summary>
/// Verifies that the silos in the membership table use this store. A restored or cloned store lists the silos of the original, which may still run.
/// Orleans would connect to them, and they would send calls to grains that save their state in the copy.
/// </summary>
/// <remarks>
/// The caller writes the roll-call key, and each silo answers with a heartbeat. One answer proves the whole table, because the answering silo
/// verified the table when it joined. Silos of release 0.2 answer only with their periodic heartbeat, so the wait covers that period.
/// </remarks>
internal sealed partial class SiloPresenceVerifier(OrleansStoreAdapter storeAdapter, MembershipTableSchema schema, ClusterMembershipOptions options)
{
    private const int PollsBeforeWarning = 6;

    private static readonly TimeSpan PollDelayMin = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan PollDelayMax = TimeSpan.FromMilliseconds(500);

    private readonly IKeyValueStore _store = IsolatedDecorator.Around(storeAdapter.Store);
    private readonly TimeProvider _timeProvider = TimeProvider.System;
    private readonly TimeSpan _heartbeatWaitTimeout = options.IAmAliveTablePublishTimeout + options.ProbeTimeout;

    /// <summary>Prepares the table for a joining silo: declares the other silos dead, unless they use this store.</summary>
    public async Task EvictAbsentSilosAsync(SiloAddress self, CancellationToken cancellationToken)
    {
        long storeRevision = await ReadRevisionAsync(cancellationToken).ConfigureAwait(false);
        RestoreRecord restore = await ReadRestoreAsync(cancellationToken).ConfigureAwait(false);
        // First evict the rows from before a restore or this silo's restart. Silos that restart together then do not wait for each other's old rows.
        await DeclareSilosDeadAsync(
            self,
            table => table.LiveRows.FirstOrDefault(row => row.PredatesRestore(restore, storeRevision) || self.IsSuccessorOf(row.Entry.SiloAddress)),
            "the store was restored or the silo has restarted", cancellationToken).ConfigureAwait(false);
        long heartbeatRequestRevision = await RequestAndAwaitHeartbeatAsync(storeRevision, cancellationToken).ConfigureAwait(false);
        await DeclareSilosDeadAsync(
            self, table => table.HasSiloWrittenAfter(heartbeatRequestRevision) ? null : table.LiveRows.FirstOrDefault(),
            $"no silo has written to this store for {_heartbeatWaitTimeout}", cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Asks the silos, on behalf of an Orleans client, to show that they use this store.</summary>
    /// <returns>
    /// The revision to pass to <see cref="StoredMembershipTable.HasSiloWrittenAfter"/>. A client that cannot write gets 0, and trusts the table.
    /// </returns>
    public async Task<long> VerifyAsClientAsync(CancellationToken cancellationToken)
    {
        long storeRevision = await ReadRevisionAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            return await RequestAndAwaitHeartbeatAsync(storeRevision, cancellationToken).ConfigureAwait(false);
        }
        catch (RaftKvException refusal) when (refusal.Error is RaftKvError.AccessDenied or RaftKvError.NoSpace)
        {
            return 0;
        }
    }

    /// <summary>Answers roll calls until the token is canceled or the store fails permanently.</summary>
    public async Task ServeHeartbeatRequestsAsync(SiloAddress self, CancellationToken stopping)
    {
        TraceSuppressor.Suppress();
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                // The first heartbeat answers any call that was made while the watch was down.
                WatchOptions watchOptions = new() { FromRevision = await WriteHeartbeatAsync().ConfigureAwait(false) + 1 };
                await foreach (WatchBatch batch in _store.WatchAsync(
                    KeyRange.Single(schema.HeartbeatRequestKey), watchOptions, stopping).ConfigureAwait(false))
                {
                    if (batch.Events.Count > 0)
                        await WriteHeartbeatAsync().ConfigureAwait(false);
                }
            }
            catch (Exception failure)
                when (failure is CompactedException or OperationCanceledException || TransientFailureClassifier.IsRequestFailure(failure))
            {
                // Do not log the failure. Orleans' periodic heartbeat gets the same error and logs it.
                if (!TransientFailureClassifier.IsTransient(failure))
                    return;
            }
            await Task.Delay(PollDelayMax, _timeProvider, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        async Task<long> WriteHeartbeatAsync() =>
            (await _store.TransactAsync(
                schema.CreateHeartbeatTransaction(self, _timeProvider.GetUtcNow().UtcDateTime), stopping).ConfigureAwait(false))
                .Revision;
    }

    [LoggerMessage(305, LogLevel.Warning, "Orleans is waiting up to {Timeout} for a heartbeat from one of the silos in the membership table")]
    private static partial void LogWaiting(ILogger logger, TimeSpan timeout);

    [LoggerMessage(306, LogLevel.Information, "The silo {Silo} was declared dead, because {Reason}")]
    private static partial void LogEvicted(ILogger logger, SiloAddress silo, string reason);

    // Returns 0 once a silo has answered. Returns the revision of the call if no silo is left to answer, or if the time is up.
    private async Task<long> RequestAndAwaitHeartbeatAsync(long storeRevision, CancellationToken cancellationToken)
    {
        RestoreRecord restore = await ReadRestoreAsync(cancellationToken).ConfigureAwait(false);
        if (!HasLiveSilo(await ReadTableAsync(cancellationToken).ConfigureAwait(false)))
            return storeRevision;
        long heartbeatRequestRevision = (await _store.PutAsync(
            schema.HeartbeatRequestKey, "", cancellationToken: cancellationToken).ConfigureAwait(false))
            .Revision;
        long startTimestamp = _timeProvider.GetTimestamp();
        for (int pollCount = 1; _timeProvider.GetElapsedTime(startTimestamp) < _heartbeatWaitTimeout; pollCount++)
        {
            await Task.Delay(
                Backoff.DelayAfterFailures(PollDelayMin, PollDelayMax, pollCount), _timeProvider, cancellationToken).ConfigureAwait(false);
            StoredMembershipTable table = await ReadTableAsync(cancellationToken).ConfigureAwait(false);
            if (table.HasSiloWrittenAfter(heartbeatRequestRevision))
                return 0;
            if (!HasLiveSilo(table))
                break;
            if (pollCount == PollsBeforeWarning)
                LogWaiting(storeAdapter.Logger, _heartbeatWaitTimeout);
        }
        return heartbeatRequestRevision;

        bool HasLiveSilo(StoredMembershipTable table) => table.LiveRows.Any(row => !row.PredatesRestore(restore, storeRevision));
    }

    // Reads the table again after each write, because other silos may be joining too.
    private async Task DeclareSilosDeadAsync(
        SiloAddress self, Func<StoredMembershipTable, StoredMembershipTable.VersionedMembershipRow?> selectRow, string reason,
        CancellationToken cancellationToken)
    {
        while (await ReadTableAsync(cancellationToken).ConfigureAwait(false) is var table && selectRow(table) is var (entry, etag, _))
        {
            entry.Status = SiloStatus.Dead;
            entry.AddSuspector(self, _timeProvider.GetUtcNow().UtcDateTime);
            if ((await _store.TransactAsync(schema.CreateUpdateRowTransaction(entry, etag, table.Version.Next()), cancellationToken)
                .ConfigureAwait(false)).Succeeded)
                LogEvicted(storeAdapter.Logger, entry.SiloAddress, reason);
        }
    }

    private async Task<RestoreRecord> ReadRestoreAsync(CancellationToken cancellationToken) =>
        new(await _store.GetRestoreRevisionAsync(cancellationToken).ConfigureAwait(false) ?? 0);

    private async Task<long> ReadRevisionAsync(CancellationToken cancellationToken) =>
        (await _store.RangeAsync(KeyRange.Single(schema.VersionKey), cancellationToken: cancellationToken).ConfigureAwait(false)).Revision;

    private async Task<StoredMembershipTable> ReadTableAsync(CancellationToken cancellationToken) =>
        new(schema, await _store.EnumerateAsync(schema.AllKeys, cancellationToken: cancellationToken).ToListAsync(cancellationToken)
            .ConfigureAwait(false));
}
