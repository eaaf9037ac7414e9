using System.Runtime.ExceptionServices;
using RaftKv.Node;
using RaftKv.Storage;
using RaftKv.Testing.Histories;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>Makes the clients' calls, records them in the history, and remembers what the clients have seen.</summary>
internal sealed class StoreCallRecorder(KeyValueWorkload workload)
{
    private readonly SortedDictionary<string, string?> _lastSeenValues = new(StringComparer.Ordinal);

    /// <summary>The newest revision in a trusted response.</summary>
    public long HighestSeenRevision { get; private set; } = 1;

    /// <summary>The newest revision that a client has asked to compact.</summary>
    public long RequestedCompactRevision { get; private set; }

    public string LastSeenValueCondition(string key) => $"{key}={_lastSeenValues.GetValueOrDefault(key) ?? "-"}";

    // Makes a call and records it in the history. Returns null if there was no trusted response.
    public async Task<StoreAnswer?> CallAndRecordAsync(string client, SimulatedNode node, string callText)
    {
        StoreCall call = StoreCall.Parse(callText);
        if (!node.IsWorking)
            return null;
        ResponseTrustTracker trustTracker = workload.CreateTrustTracker(node);
        workload.RecordEvent(atMicros => new CallStarted(atMicros, client, call));
        Task<StoreAnswer> requestTask = StoreCalls.AskAsync(workload.StoreOf(node), call);
        // Many calls fail while members restart, so inspect the exception instead of rethrowing it.
        await KeyValueWorkload.WaitForTaskOrProcessExitAsync(requestTask, node).ConfigureAwait(false);
        if (!requestTask.IsCompletedSuccessfully)
        {
            if (requestTask.Exception?.InnerException is RaftKvException { InnerException: StorageCorruptException } && node.IsWorking)
                workload.OnDamageFound(node);
            bool mayHaveHappened = requestTask.IsCompleted
                ? MayHaveTakenEffect(requestTask.Exception!.InnerException!, call, trustTracker)
                : !call.IsReadOnly;
            workload.RecordEvent(atMicros => FailureEvent(atMicros, mayHaveHappened));
            return null;
        }
        StoreAnswer response = await requestTask.ConfigureAwait(false);
        trustTracker.CheckMemberMayRespond();
        workload.RecordEvent(
            atMicros => trustTracker.IsTrusted ? new CallAnswered(atMicros, client, response) : FailureEvent(atMicros, !call.IsReadOnly));
        if (!trustTracker.IsTrusted)
            return null;
        UpdateLastSeenState(call, response);
        workload.Cluster.FeatureExercised?.Invoke(ExercisedFeature.Keys);
        return response;

        HistoryEvent FailureEvent(long atMicros, bool mayHaveHappened) =>
            mayHaveHappened && !trustTracker.IsTrusted ? new CallMisled(atMicros, client) : new CallFailed(atMicros, client, mayHaveHappened);
    }

    public async Task CompactAsync(SimulatedNode node, long revision)
    {
        RequestedCompactRevision = Math.Max(RequestedCompactRevision, revision);
        ResponseTrustTracker trustTracker = workload.CreateTrustTracker(node);
        try
        {
            await workload.StoreOf(node).CompactAsync(revision).ConfigureAwait(false);
        }
        catch (Exception error) when (!trustTracker.IsTrusted && error is not SimulationException)
        {
            // A member whose state the simulator has corrupted may fail in any way.
        }
        catch (RaftKvException)
        {
            // The compaction's outcome does not affect the checks.
        }
        catch (ObjectDisposedException)
        {
            // The member's store was closed meanwhile.
        }
    }

    // Whether a failed call may have taken effect. An exception that the store must never throw fails the run.
    private bool MayHaveTakenEffect(Exception error, StoreCall call, ResponseTrustTracker trustTracker)
    {
        bool? mayHaveHappened = error switch
        {
            SimulationException => null,
            _ when !trustTracker.IsTrusted => !call.IsReadOnly,
            RaftKvException storeError => storeError.Outcome != WriteOutcome.NotApplied && !call.IsReadOnly,
            CompactedException { KeyOfDroppedValue: { } key } droppedKeyError when droppedKeyError.RequestedRevision == call.AtRevision
                && (key.StartsWith(Backups.BackupWorkloadActions.CacheKeyPrefix, StringComparison.Ordinal)
                    || key.StartsWith(Objects.ObjectKeyLayout.RootPrefix, StringComparison.Ordinal)) => false,
            CompactedException compactedError when compactedError.RequestedRevision == call.AtRevision
                && call.AtRevision < workload.ExpectedCompactRevision(compactedError) => false,
            ObjectDisposedException => !call.IsReadOnly,
            _ => null,
        };
        if (mayHaveHappened is null)
            ExceptionDispatchInfo.Throw(error);
        return mayHaveHappened.Value;
    }

    private void UpdateLastSeenState(StoreCall call, StoreAnswer response)
    {
        HighestSeenRevision = Math.Max(HighestSeenRevision, response.Revision);
        if (call is { IsTransaction: false, IsLinearizable: true, Then: [{ Kind: StoreStepKind.Get } get] })
            _lastSeenValues[get.Key] = response.Results[0] == StoreAnswer.Value(null) ? null : response.Results[0];
        else if (call is { IsTransaction: false, Then: [{ Kind: StoreStepKind.Put } put] })
            _lastSeenValues[put.Key] = put.Text;
        else if (call is { Else: [{ Kind: StoreStepKind.Get } elseGetStep] } && !response.Succeeded)
            _lastSeenValues[elseGetStep.Key] = response.Results[0] == StoreAnswer.Value(null) ? null : response.Results[0];
    }
}
