using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Membership;
using RaftKv.Node.Driver.Serving;
using RaftKv.Node.Driver.StateTransfer;
using RaftKv.Node.Notices;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Repair;

/// <summary>
/// Replaces an untrusted state with a snapshot from another member. Until then the member neither votes nor acknowledges, as if it were down.
/// </summary>
/// <remarks>
/// The log, term and vote are intact, so no acknowledgement is in doubt. The member stays out of Raft because it could be elected, and a leader
/// responds from its own state. The rebuild first durably marks the state as untrusted. It then fetches and installs a snapshot, as a lagging member
/// does (<see cref="SnapshotInstaller"/>), and the log continues after it. The mark stays until the new state and the log are in place, so a crash at
/// any point restarts the rebuild.
/// </remarks>
internal sealed class StateRebuildTask : LogOrStateRepairTask
{
    // Bounds of the exponential backoff after a failed fetch, in ticks.
    private const int FetchBackoffTicksMin = 5;
    private const int FetchBackoffTicksMax = 80;

    private readonly DriverContext _context;
    private readonly NodeDriverOptions _options;
    private readonly MembershipManager _membership;
    private readonly bool _isConfigurationCommitted;
    private bool _knowsMembers;
    private LogIndex _configurationIndex;
    private NodeId[] _snapshotSources;
    private long _fetchId;
    private int _fetchAttemptCount;
    private int _snapshotSourceIndex;
    private int _fetchBackoffTicks = FetchBackoffTicksMin;
    private NodeId _snapshotSender;
    private LogPosition _snapshotPositionMin;
    private LogPosition _snapshotPosition;
    private Configuration _snapshotConfiguration = Configuration.Empty;
    private bool _hasRebuildBegun;
    private bool _isFetchingSnapshot;
    private bool _isInstallingSnapshot;
    private long? _nextFetchTick;

    /// <param name="context">
    /// The core is paused during the rebuild. Its last known leader is tried first, because the leader has the majority's state.
    /// </param>
    /// <param name="membership">Provides the other members that store data, and detects this member's removal.</param>
    /// <param name="lastFetchId">The number of the previous fetch.</param>
    public StateRebuildTask(DriverContext context, MembershipManager membership, long lastFetchId)
        : base(context.Options.ElectionTicks, context.Core.Leader)
    {
        (_context, _options, _fetchId) = (context, context.Options, lastFetchId);
        (_membership, _isConfigurationCommitted) = (membership, membership.IsConfigurationCommitted(context.Core.Commit));
        _knowsMembers = membership.Configuration.Members().Length > 0;
        (_configurationIndex, _snapshotSources) = (membership.ConfigurationIndex, SnapshotSourcesIn(membership.Configuration));
    }

    public override RepairKind Kind => RepairKind.State;

    /// <summary>Marks the state as untrusted, which starts the rebuild. Idempotent.</summary>
    public void BeginRebuild()
    {
        if (_hasRebuildBegun)
            return;
        _hasRebuildBegun = true;
        _context.LogSink.Distrust();
    }

    // Only the state is untrusted, so the log can still serve other members' repairs.
    public override void OnPeerMessage(NodeId from, RepairNotice message)
    {
        if (message is RepairAsk request && !_isInstallingSnapshot)
            _context.LogSink.Serve(from, request);
    }

    public override void OnPeerMessage(NodeId from, MemberNotice message)
    {
        if (_membership.OnAnnouncement(from, message))
            StopReason = NodeErrorFactory.RemovedFromCluster(_options.Self);
        else if (message.Index > _configurationIndex || from == RecentLeader.Node)
            UpdateSnapshotSources(message);
    }

    public override void OnResponse(NodeInput input)
    {
        switch (input)
        {
            case StateDistrustedInput distrustedInput:
                _snapshotPositionMin = distrustedInput.LogBase;
                _nextFetchTick = TicksSinceStart + _options.ElectionTicks;
                FetchIfDue();
                break;
            case StateInput fetchEvent:
                if (fetchEvent.Fetch == _fetchId && _isFetchingSnapshot)
                    Handle(fetchEvent);
                break;
            case InstallBegunInput:
                _context.ApplySink.Install(_snapshotPosition, _snapshotConfiguration.Format, hasState: true);
                break;
            case MachineInstalledInput installed:
                StopReason ??=
                    InstalledStateVerifier.DistrustIfMisplaced(_context, installed, _snapshotPosition, _snapshotConfiguration, _snapshotSender);
                if (StopReason is null)
                    _context.LogSink.EndInstall();
                break;
            case InstallEndedInput:
                (IsFinished, _isInstallingSnapshot) = (true, false);
                _context.Observer.StateRebuilt(_snapshotPosition);
                break;
            default:
                break;
        }
    }

    public override void Stop()
    {
        if (_isFetchingSnapshot)
            _context.Transport.StopFetching(_options.Group);
        _isFetchingSnapshot = false;
    }

    // The first tick starts the rebuild if nothing else has.
    protected override void AdvanceRepair()
    {
        BeginRebuild();
        FetchIfDue();
        _membership.SendAnnouncements(TicksSinceStart, RecentLeader.Node, _isConfigurationCommitted, _context.Transport);
    }

    // Takes new snapshot sources from a notice. The local log does not advance during a rebuild, and all members that it lists may be replaced.
    private void UpdateSnapshotSources(MemberNotice announcement)
    {
        if (SnapshotSourcesIn(announcement.Configuration) is not { Length: > 0 } sources)
            return;
        (_knowsMembers, _configurationIndex, _snapshotSources) = (true, announcement.Index, sources);
        _options.Host.OnMembersChanged(announcement.Configuration);
    }

    private NodeId[] SnapshotSourcesIn(Configuration configuration) =>
        [.. configuration.Members().Where(member => member != _options.Self && !configuration.IsWitness(member))];

    private void Handle(StateInput fetchEvent)
    {
        switch (fetchEvent)
        {
            // Detect a removal before installing: afterwards, the member would no longer know that it had ever belonged to the group.
            case StateFetchedInput { Description: var fetchedSnapshot }
                when _membership.IsSelfRemovedBy(fetchedSnapshot.Position.Index, fetchedSnapshot.Configuration):
                StopReason = NodeErrorFactory.RemovedFromCluster(_options.Self);
                break;
            // The snapshot must reach the log's base, so that the log can continue after it without a gap.
            case StateFetchedInput fetchedSnapshot when fetchedSnapshot.Description.Position.Index >= _snapshotPositionMin.Index:
                _isFetchingSnapshot = false;
                _isInstallingSnapshot = true;
                (_snapshotPosition, _snapshotConfiguration) = (fetchedSnapshot.Description.Position, fetchedSnapshot.Description.Configuration);
                _options.Host.BeforeStoringConfiguration(RecentLeader.Node, _snapshotConfiguration);
                _context.LogSink.BeginInstall(_snapshotPosition, _snapshotConfiguration);
                break;
            case StateFetchedInput:
                OnFetchFailed("the state is older than the first entry of the log");
                break;
            case StateFailedInput fetchFailure:
                OnFetchFailed(fetchFailure.Reason);
                break;
            default:
                break;
        }
    }

    // A member that has just started knows no leader. Before the first fetch it waits for one, unless there is no source at all.
    private void FetchIfDue()
    {
        if (_options.Host.IsWaitingForSnapshotSpace)
            return;
        // A member that discarded its log knows no other members until a leader contacts it.
        if (!_knowsMembers)
        {
            if (RecentLeader.Node == NodeId.None)
                return;
            _snapshotSources = [RecentLeader.Node];
        }
        bool canStartFirstFetchEarly = _fetchAttemptCount == 0 && (_snapshotSources.Length == 0 || RecentLeader.Node != NodeId.None);
        if (_nextFetchTick is { } nextFetchTick && (TicksSinceStart >= nextFetchTick || canStartFirstFetchEarly))
            FetchSnapshot();
    }

    private void FetchSnapshot()
    {
        _nextFetchTick = null;
        if (_snapshotSources.Length == 0)
        {
            StopReason = NodeErrorFactory.NoRebuildSource(_options.Self);
            return;
        }
        _snapshotSender = NextSnapshotSource();
        _fetchAttemptCount++;
        if (_context.ApplySink.Receive(++_fetchId) is { } sink)
        {
            _isFetchingSnapshot = true;
            _context.Transport.FetchSnapshot(_options.Group, new SnapshotOrder(_snapshotSender, _snapshotPositionMin, WithoutState: false), sink);
        }
        else
        {
            StopReason = NodeErrorFactory.RebuildNeedsSnapshotSupport(_options.Self);
        }
    }

    // Every other attempt uses the leader, which has the majority's state. The rest rotate through the members, because the leader may be unable to
    // help. An unreachable member can stall a fetch for long, so two of three attempts prefer recently seen members.
    private NodeId NextSnapshotSource()
    {
        if (_fetchAttemptCount % 2 == 0 && RecentLeader.Node != NodeId.None)
            return RecentLeader.Node;
        bool allowsAnySource = _fetchAttemptCount % 3 == 2 || !_snapshotSources.Any(HasRecentContact);
        NodeId nextSource;
        do
            nextSource = _snapshotSources[_snapshotSourceIndex++ % _snapshotSources.Length];
        while (!allowsAnySource && !HasRecentContact(nextSource));
        return nextSource;
    }

    private void OnFetchFailed(string reason)
    {
        _isFetchingSnapshot = false;
        _nextFetchTick = TicksSinceStart + _fetchBackoffTicks;
        _fetchBackoffTicks = Math.Min(2 * _fetchBackoffTicks, FetchBackoffTicksMax);
        _context.Observer.InstallFailed(reason);
        // Send the leader this member's configuration. If that is outdated, the response lists other sources, in case the leader's state is damaged.
        if (RecentLeader.Node == NodeId.None)
            return;
        MemberNotice announcement = new(_options.Group, _membership.ConfigurationIndex, IsCommitted: false, _membership.Configuration);
        _context.Transport.SendMembers(RecentLeader.Node, announcement);
    }
}
