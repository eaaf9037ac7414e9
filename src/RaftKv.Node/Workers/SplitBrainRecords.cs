using RaftKv.Node.Discovery;
using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>Connects one driver's checks for a split brain to the data directory and the host.</summary>
internal sealed class SplitBrainRecords(GroupId group, HostRuntime host, EntryStore log, MarkerFacts markers, bool sharesHost) : ISplitBrainRecords
{
    private readonly SplitBrainMarkers _markerFiles = new(host.RootDirectory, group, log, host.Incarnation);
    private readonly TaskCompletionSource _listOutdated = new();
    private bool _hasLedAlone = markers.HasLedAlone;

    public GroupOrigin Origin
    {
        get => host.Origins.Find(group);
        set
        {
            if (value == Origin)
                return;
            host.LogWriteWorker.EnqueueMarker(host.Origins.Set(group, value));
            host.IdentityTracker.OnOriginChanged();
        }
    }

    public bool HasInitialState => log.Replacement.HasInitialState;

    public bool WasRefusedForOrigin => markers.WasRefusedForOrigin;

    public LogIndex? QuestionedSince { get; private set; }

    public RaftKvException? PendingRefusal { get; init; }

    public bool IsListOutdated => log.Repair.IsListOutdated;

    /// <inheritdoc cref="PeerFinderOptions.RestoredMemberGuard"/>
    public RestoredMemberGuard? RestoredMemberGuard { get; private set; }

    public bool AwaitsDiscovery => RestoredMemberGuard is { WhenCleared.IsCompleted: false };

    /// <summary>Completes when the peers' reports allow the start, and never if they do not. Null if the start does not depend on them.</summary>
    public Task? WhenStartIsConfirmed => PendingRefusal is null ? RestoredMemberGuard?.WhenCleared : _listOutdated.Task;

    public bool HasLedAlone
    {
        get => _hasLedAlone;
        set
        {
            if (value != _hasLedAlone)
                host.LogWriteWorker.EnqueueMarker(value ? _markerFiles.RecordLedAlone : _markerFiles.DeleteLedAlone);
            _hasLedAlone = value;
        }
    }

    private NodeId Self => host.Options.NodeId;

    /// <summary>Finds out whether the list that the driver starts with may be outdated.</summary>
    public void ExamineList(RaftRestore restored, bool isIntact)
    {
        bool hasNetwork = !host.Transport.IsStandalone;
        if (StartFactReader.MayLackVoters(log, Self, hasNetwork))
            QuestionedSince = log.Repair.Damage.ConfigurationsThrough;
        MemberIncarnation self = new(Self, log.Incarnation(host.Incarnation));
        if (isIntact && markers.WasRestored && host.Options.UsesDiscovery
            && MemberListRules.LeadsAlone(self, restored, markers.HasReceivedFirstList))
            RestoredMemberGuard = new RestoredMemberGuard(Self, RefuseBesideOldCluster);
        if (!isIntact || !MemberListRules.CanBeRefuted(log.LatestConfiguration, hasNetwork))
            return;
        QuestionedSince = MemberListRules.FindSoleVoterSince(self, restored);
        // The cluster may have grown under an earlier release, which leaves the file.
        HasLedAlone &= QuestionedSince is not null;
    }

    public SplitBrainCheckSupport SupportOf(NodeId peer) => host.PeerOrigins.SupportOf(peer);

    public bool IsAbsent(NodeId peer) => host.PeerOrigins.IsAbsent(peer);

    public void SetAbsent(NodeId peer, bool isAbsent) => host.PeerOrigins.SetAbsent(peer, isAbsent);

    public void MarkListOutdated() => host.LogWriteWorker.EnqueueMarker(() =>
    {
        if (log.Repair.Damage.IsNone)
            log.Repair.Doubt();
        log.Repair.IsListOutdated = true;
        host.Loop.Post(group, new ListOutdatedInput());
        _listOutdated.SetResult();
    });

    public void ReportSecondLeader(NodeId member) => host.ReportSecondLeader(group, member);

    public void RefuseAsSecondLeader()
    {
        ReportSecondLeader(Self);
        StopAfter(_markerFiles.RecordSecondLeader, StartRefusals.SecondLeader(host.RootDirectory.Path, Self, group, sharesHost));
    }

    public void RefuseForOrigin(NodeId leader, GroupOrigin leaderOrigin) => StopAfter(
        _markerFiles.RecordOtherOrigin,
        StartRefusals.OtherOrigin(host.RootDirectory.Path, (Self, Origin), (leader, leaderOrigin), group, sharesHost));

    private void RefuseBesideOldCluster(PeerDiscoveryReport report) => host.WorkThreads.Enqueue(() => host.Loop.Post(
        group, new FaultInput(StartRefusals.BesideOldCluster(
            host.RootDirectory.Path, Self, $"has a leader, and its own discovery (Peers) finds it at {report.AdvertisedAddress}"))));

    private void StopAfter(Action writeMarker, RaftKvException refusal) => host.LogWriteWorker.EnqueueMarker(() =>
    {
        writeMarker();
        host.Loop.Post(group, new FaultInput(refusal));
    });
}
