using RaftKv.Node.Driver.Attestation;
using RaftKv.Node.Driver.Repair;
using RaftKv.Node.Driver.Serving;
using RaftKv.Node.Driver.StateTransfer;
using RaftKv.Node.Persistence;
using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>Reads the facts for <see cref="ServingPolicy"/> from the parts that own them, and keeps the decision until one changes.</summary>
internal sealed class ServingMonitor(
    DriverContext context, ServingExecutor executor, SplitBrainCoordinator? splitBrain, StateDivergenceDetector divergence,
    SnapshotAndRetentionCoordinator snapshots, FormerWitnessCoordinator formerWitness)
{
    private readonly DriverState _state = context.State;
    private ServingFacts _decidedFacts;
    private ServingDecision _decision = ServingPolicy.Decide(default);

    public ServingDecision Decision
    {
        get
        {
            if (_state.IsSteady)
                return _decision;
            ServingFacts facts = ReadFacts();
            if (facts != _decidedFacts)
                (_decidedFacts, _decision) = (facts, ServingPolicy.Decide(facts));
            return _decision;
        }
    }

    public ServingFacts ReadFacts()
    {
        (MemberLifecycle lifecycle, RaftCore core, LogOrStateRepairTask? repair) = (context.Lifecycle, context.Core, executor.ActiveRepair);
        return new ServingFacts
        {
            IsStopped = lifecycle.StopReason is not null,
            IsStopRequested = lifecycle.IsStopRequested,
            IsDraining = lifecycle.IsDraining,
            IsApplicationDrained = lifecycle.IsApplicationDrained,
            IsLeader = core.Role == Role.Leader,
            ListCheck = splitBrain?.ListCheck ?? MemberListCheck.Trusted,
            Repair = repair?.Kind ?? RepairKind.None,
            IsRepairFinished = repair is { IsFinished: true },
            StartedDistrusted = context.Options.IsDistrusted,
            IsStateUntrusted = divergence.IsStateDivergedOrCorrupt,
            HasUsedUpRebuilds = divergence.RebuildsSinceLastMatch >= PersistedGroupState.RebuildCountMax,
            IsInstallingSnapshot = snapshots.IsInstalling,
            IsWitness = core.ConfigurationAt(core.Commit).IsWitness(context.Options.Self),
            HasGap = context.HasDataGap,
            LacksExpectedData = formerWitness.LacksExpectedData,
            IsOnTrial = formerWitness.Trial is not null,
        };
    }
}
