using RaftKv.Testing.Histories;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;
using RaftKv.Watch;

namespace RaftKv.Testing.Stores;

/// <summary>A client that watches all changes. Whenever its watch ends, it resumes at the next member.</summary>
internal sealed class SimulatedWatchClient(string name, KeyValueWorkload workload, long pauseMicrosMax)
{
    /// <summary>A slow watch does not pause after these keys. It would need many minutes for a flood.</summary>
    public const string FloodKeyPrefix = "~flood/";

    // The minimum batch size, so that catching up takes several batches.
    private const int BatchBytes = 1024;
    private const long RetryDelayMicros = 50_000;

    /// <summary>The next revision that the watch expects.</summary>
    public long NextRevision { get; private set; } = 2;

    public async Task WatchForeverAsync(SimulatedNode node)
    {
        while (true)
        {
            if (node.IsWorking)
                await WatchAsync(workload.StoreOf(node), workload.CreateTrustTracker(node)).ConfigureAwait(false);
            await workload.PauseAsync(RetryDelayMicros).ConfigureAwait(false);
            node = workload.NextMember(node);
        }
    }

    private async Task WatchAsync(KeyValueStore store, ResponseTrustTracker trustTracker)
    {
        if (!trustTracker.IsTrusted)
            return;
        workload.RecordEvent(at => new WatchStarted(at, name, NextRevision));
        WatchOptions options = new() { FromRevision = NextRevision, BatchBytesMax = BatchBytes };

        // A watch that started in time and never pauses may lose history only when its member installs a snapshot.
        bool isKeepingUp = pauseMicrosMax == 0 && NextRevision > store.Status.CompactedRevision;
        long snapshotInstallsBefore = store.ObjectHostServices.RevisionSignal.StoreGeneration;
        try
        {
            await foreach (WatchBatch batch in store.WatchAsync(KeyRange.All, options).ConfigureAwait(false))
            {
                if (!trustTracker.IsTrusted)
                    return;
                HistoryChange[] allChanges = [.. StoreCalls.Changes(batch)];
                IEnumerable<HistoryChange> changes = allChanges
                    .Where(change => !EtcdStyleLockClient.IsExcludedFromHistory(change.Key) || WriteOutcomeChecker.IsTrackedKey(change.Key))
                    .Select(WriteOutcomeChecker.ReplaceTrackedChangeWithNoOp);
                workload.RecordEvent(at => new WatchDelivered(at, name, batch.Revision, [.. changes]));
                NextRevision = batch.Revision + 1;
                workload.Cluster.FeatureExercised?.Invoke(ExercisedFeature.Watches);
                if (pauseMicrosMax > 0 && !allChanges.Any(static change => change.Key.StartsWith(FloodKeyPrefix, StringComparison.Ordinal)))
                    await workload.PauseAsync(workload.Draw(pauseMicrosMax)).ConfigureAwait(false);
            }
        }
        catch (Exception error) when (!trustTracker.IsTrusted && error is not SimulationException)
        {
            // The watch resumes at another member.
        }
        catch (CompactedException compactedError)
        {
            if (isKeepingUp && snapshotInstallsBefore == store.ObjectHostServices.RevisionSignal.StoreGeneration)
            {
                throw new SimulationException(
                    $"Watch {name} was canceled by the compaction of revision {compactedError.CompactedRevision}, "
                        + "although the watch was not lagging.");
            }
            workload.RecordEvent(at => new WatchRefused(at, name, compactedError.CompactedRevision));
            NextRevision = compactedError.CompactedRevision + 1;
        }
        catch (RaftKvException)
        {
            // The member crashed or stopped. The watch resumes at another member.
        }
        catch (ObjectDisposedException)
        {
            // The member's store was closed, as a host does before reopening it.
        }
    }
}
