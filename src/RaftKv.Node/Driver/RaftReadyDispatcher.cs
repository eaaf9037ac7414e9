using RaftKv.Node.Driver.Requests;
using RaftKv.Node.Driver.StateTransfer;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver;

/// <summary>
/// Dispatches the work of a <see cref="Ready"/> to the log, the transport and the state machine, and its results to the pending requests.
/// </summary>
internal sealed class RaftReadyDispatcher(
    DriverContext context, ServingMonitor monitor, ServingExecutor executor, RaftEventDispatcher eventDispatcher, PendingNodeRequests requests,
    SnapshotAndRetentionCoordinator snapshots, InFlightReadyTracker? inFlightReadies, SplitBrainCoordinator? splitBrain)
{
    private readonly DriverState _state = context.State;

    public void Dispatch(Ready ready)
    {
        if (!ready.Events.IsEmpty || !ready.Snapshots.IsEmpty)
            _state.IsSteady = false;
        if (StopIfFormatUnsupported(ready))
            return;
        ReportConfigurations(ready);
        if (ready.Persist is { } batch)
        {
            LookForGap(batch.Entries);
            if (StrippedEntries.HasPayloads(batch.Entries.Span))
                context.Options.WitnessEraser?.BeforeStoringData();
        }
        // The leader sends appends in parallel with its own write (thesis 10.2.1). Votes and acknowledgements wait for the write.
        foreach (Message message in ready.SendNow.Span)
        {
            if (splitBrain?.MayExchangeWith(message.To) == false)
                continue;
            if (message is TimeoutNow timeoutNow)
                context.Options.Links?.SendUrgentCopy(timeoutNow);
            context.Transport.Send(message);
        }
        bool isSentToLog = ready.Persist is not null || ready.SendAfterPersist.Length > 0;
        if (isSentToLog)
            context.LogSink.Persist(ready);
        if (ready.Apply.Length > 0)
        {
            Invariant.Check(ready.Apply.Span[^1].Index <= context.Core.Commit);
            snapshots.OnApplying(ready.Apply.Span);
            LookForGap(ready.Apply);
            // The commands after a gap would run on an incomplete state.
            context.ApplySink.Apply(context.HasDataGap ? StrippedEntries.Strip(ready.Apply) : ready.Apply);
        }
        foreach (LogRange range in ready.ReadLog.Span)
            context.LogSink.Read(range);
        foreach (ProposalResult result in ready.Proposals.Span)
            requests.Proposals.OnForwardResponse(result, context.Core);
        LogIndex readableIndex = ready.Reads.IsEmpty || monitor.Decision.HoldsAcceptedRequests ? LogIndex.Zero : _state.AppliedIndex;
        foreach (ReadResult result in ready.Reads.Span)
        {
            requests.Reads.OnReadResult(result, readableIndex);
            requests.CatchUpTracker.OnReadResult(result);
        }
        foreach (RaftEvent raftEvent in ready.Events.Span)
            eventDispatcher.Dispatch(raftEvent);
        foreach (SnapshotOrder snapshotRequest in ready.Snapshots.Span)
            snapshots.HandleFetchRequest(snapshotRequest);
        inFlightReadies?.OnDispatched(ready, isSentToLog);
    }

    private void LookForGap(ReadOnlyMemory<Entry> entries)
    {
        context.DataGap?.OnEntries(entries);
        _state.IsSteady &= !context.HasDataGap;
    }

    private void ReportConfigurations(Ready ready)
    {
        foreach (RaftEvent raftEvent in ready.Events.Span)
        {
            if (raftEvent is not ConfigurationChanged change)
                continue;
            splitBrain?.BeforeStoring(change.Configuration);
            context.DataGap?.OnConfigurationChanged(change.Index, change.Configuration);
            if (context.Core.Role != Role.Leader)
                context.Host.BeforeStoringConfiguration(context.Core.Leader, change.Configuration);
        }
    }

    // Checked before anything is written, so that this build never acknowledges an entry in a format that it does not support.
    private bool StopIfFormatUnsupported(Ready ready)
    {
        foreach (RaftEvent raftEvent in ready.Events.Span)
        {
            if (raftEvent is ConfigurationChanged change && executor.StopIfFormatUnsupported(change.Configuration))
                return true;
        }
        foreach (SnapshotOrder snapshotRequest in ready.Snapshots.Span)
        {
            if (executor.StopIfFormatUnsupported(snapshotRequest.Configuration))
                return true;
        }
        return false;
    }
}
