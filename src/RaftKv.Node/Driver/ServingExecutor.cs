using System.Diagnostics;
using RaftKv.Node.Driver.Attestation;
using RaftKv.Node.Driver.Membership;
using RaftKv.Node.Driver.Repair;
using RaftKv.Node.Driver.Requests;
using RaftKv.Node.Driver.Serving;
using RaftKv.Node.Driver.StateTransfer;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>Acts on the guards' findings and the decisions of <see cref="ServingPolicy"/>. Only it stops a member or begins a repair.</summary>
internal sealed class ServingExecutor(
    DriverContext context, PendingNodeRequests requests, MembershipManager membership, SnapshotAndRetentionCoordinator snapshots,
    StateDivergenceDetector divergence, FormerWitnessCoordinator formerWitness)
{
    /// <summary>The repair that must finish before anything else is done, or null. A new driver continues after it.</summary>
    public LogOrStateRepairTask? ActiveRepair { get; private set; }

    public int PendingRequestCount => requests.Count + membership.PendingRequestCount;

    // The current leader, or the transfer's target if this member leads.
    private NodeId? LeaderHint
    {
        get
        {
            NodeId leader = context.State.Leader == context.Options.Self ? requests.LeadershipTransfers.CurrentAttemptTarget : context.State.Leader;
            return leader == NodeId.None ? null : leader;
        }
    }

    /// <summary>Begins the repair that the start has found necessary, if any.</summary>
    public void BeginInitialRepair()
    {
        if (!context.Options.Damage.IsNone)
        {
            ActiveRepair = new LogRepairTask(context, membership.Configuration);
            context.Observer.LogDamaged(context.Options.Damage);
        }
        else if (context.Options.IsDistrusted)
        {
            ActiveRepair = CreateRebuildTask();
        }
        if (ActiveRepair is not null)
            context.Options.WitnessEraser?.BeforeStoringData();
    }

    public void ActOn(Finding finding)
    {
        context.State.IsSteady &= finding.Kind == FindingKind.None;
        switch (finding.Kind)
        {
            case FindingKind.MustStop:
                Stop(finding.StopReason!);
                break;
            case FindingKind.ListOutdated:
                FailAllRequests(CreateError(NotServingReason.OutdatedList));
                break;
            case FindingKind.StateUntrusted:
                FailWritesAndReads(NotServingReason.RebuildingState);
                requests.LeadershipTransfers.AttemptTransfer(context.Core);
                break;
            case FindingKind.TrialBegun:
                FailWritesAndReads(NotServingReason.FormerWitness);
                break;
            case FindingKind.TrialPassed:
                FailAllRequests(CreateError(NotServingReason.FormerWitness));
                ActiveRepair = formerWitness.Trial!;
                formerWitness.Trial!.Begin();
                break;
            default:
                break;
        }
    }

    /// <summary>Called when the core's work has been dispatched.</summary>
    public void AfterDispatch(DriverAction action)
    {
        if (action == DriverAction.GiveUp)
        {
            context.LogSink.Distrust();
            Stop(divergence.CreateRepeatedFailureError());
        }
        else if (action == DriverAction.BeginRebuild)
        {
            FailAllRequests(CreateError(NotServingReason.RebuildingState));
            StateRebuildTask rebuild = CreateRebuildTask();
            ActiveRepair = rebuild;
            context.Options.WitnessEraser?.BeforeStoringData();
            rebuild.BeginRebuild();
        }
    }

    /// <summary>Fails all pending requests and rejects later ones. Idempotent.</summary>
    public void Stop(RaftKvException reason)
    {
        if (context.Lifecycle.StopReason is not null)
            return;
        context.State.IsSteady = false;
        context.Lifecycle.Stop(reason);
        // A request leaves its list before it is failed. So if failing one throws, another pass reaches the rest.
        int pendingCount;
        do
        {
            pendingCount = PendingRequestCount;
            UnhandledErrorReporter.RunEach(() => FailAllRequests(reason));
        }
        while (PendingRequestCount < pendingCount);
        UnhandledErrorReporter.RunEach(() => ActiveRepair?.Stop());
        context.Observer.Stopped(reason);
    }

    /// <summary>Stops the member and returns true if this build does not support a configuration's format.</summary>
    public bool StopIfFormatUnsupported(Configuration configuration)
    {
        if (membership.FormatTracker.FindUnsupportedFormatError(configuration) is not { } formatError)
            return false;
        Stop(formatError);
        return true;
    }

    /// <summary>Returns the error for a request that has not been sent.</summary>
    public RaftKvException CreateRefusal(NotServingReason reason)
    {
        RaftKvException error = CreateError(reason);
        return new RaftKvException(error.Message, WriteOutcome.NotApplied, LeaderHint, error.InnerException) { Error = error.Error };
    }

    private RaftKvException CreateError(NotServingReason reason) => reason switch
    {
        NotServingReason.Stopped => context.Lifecycle.StopReason!,
        NotServingReason.Stopping => NodeErrorFactory.Stopping(),
        NotServingReason.OutdatedList => NodeErrorFactory.RepairingLog(stallReason: null),
        NotServingReason.RepairingLog => NodeErrorFactory.RepairingLog(((LogRepairTask)ActiveRepair!).StallReason),
        NotServingReason.RebuildingState => NodeErrorFactory.RebuildingState(),
        NotServingReason.FormerWitness => NodeErrorFactory.FormerWitness(),
        _ => throw new UnreachableException(),
    };

    private void FailWritesAndReads(NotServingReason reason)
    {
        requests.Proposals.FailAll(CreateError(reason));
        requests.Reads.FailAll(CreateError(reason));
    }

    private void FailAllRequests(RaftKvException reason)
    {
        requests.FailAll(reason);
        membership.FailPendingRequests(reason);
        snapshots.AbandonSnapshotFetch();
    }

    private StateRebuildTask CreateRebuildTask() => new(context, membership, snapshots.LastFetchId);
}
