using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.StateTransfer;

/// <summary>
/// Brings this member up to date with a snapshot (Raft 7). Fetches it in the background, and then replaces the state and the log while the core is
/// paused.
/// </summary>
/// <remarks>
/// Each step is durable before the next: the log records the pending installation, the state machine installs the snapshot, and the log restarts
/// after it. A crash between steps leaves either the old state or the new one, and the next start detects which
/// (<see cref="Persistence.EntryStore.Restore"/>). From the first step on, no Ready is taken from the core and no message is delivered to it, so its
/// log and commit index stay as they were checked. Only the leader's heartbeats get a response.
/// </remarks>
internal sealed class SnapshotInstaller(DriverContext context)
{
    private readonly RaftCore _core = context.Core;
    private long _fetchId;
    private int _fetchFailureCount;
    private bool _isFetching;
    private bool _snapshotHasState;

    // Whether the log has recorded the installation, and the state machine has not finished it.
    private bool _isInstallRecordedInLog;

    // The leader that offered the snapshot being fetched, and the snapshot's last entry once it is known.
    private (NodeId Leader, LogIndex Through) _currentFetch;
    private NodeId _snapshotSender;
    private LogPosition _snapshotPosition;
    private Configuration _snapshotConfiguration = Configuration.Empty;

    /// <summary>The number of the last fetch.</summary>
    public long LastFetchId => _fetchId;

    /// <summary>Whether a snapshot is being installed, so that the core is paused.</summary>
    public bool IsInstalling { get; private set; }

    /// <summary>Whether a snapshot is being fetched.</summary>
    public bool IsFetching => _isFetching;

    public void HandleFetchRequest(SnapshotOrder request)
    {
        if (IsInstalling)
            return;
        // A new member may have the ID of a former cluster's witness, and must not go without state for that reason.
        if (context.Host.IsInherited(_core.ConfigurationAt(_core.Commit)))
            request = request with { WithoutState = false };
        // The entries that changed a witness's role are among those that the snapshot replaces.
        if (!request.Configuration.IsWitness(context.Options.Self))
            request = request with { WithoutState = false };
        if (request.WithoutState)
        {
            // A witness stores only log positions, so there is nothing to fetch.
            AbandonFetch();
            BeginInstall(request.AtLeast, request.Configuration, hasState: false);
            return;
        }
        IWitnessDataEraser? witnessEraser = context.Options.WitnessEraser;
        if (!_isFetching && (context.Host.IsWaitingForSnapshotSpace || witnessEraser is { IsDiscardingState: true }))
        {
            // The state machine reports a lack of space itself. The leader repeats its offer with each heartbeat.
            _core.SnapshotFailed();
            return;
        }
        if (_isFetching && _currentFetch.Leader == request.From)
        {
            // The leader makes a new offer at each log release. Under load, a fetch that restarted each time would neither finish nor time out.
            if (_currentFetch.Through == LogIndex.Zero || _currentFetch.Through >= request.AtLeast.Index)
                return;
            // The source is too slow, and only the leader keeps the log for its own transfer.
            _fetchFailureCount++;
        }
        witnessEraser?.BeforeStoringData();
        (_isFetching, _currentFetch) = (true, (request.From, LogIndex.Zero));
        if (context.ApplySink.Receive(++_fetchId) is { } sink)
        {
            _snapshotSender = ChooseSourceMember(request);
            context.Transport.FetchSnapshot(context.Options.Group, request with { From = _snapshotSender }, sink);
        }
        else
            OnFetchFailed("the state machine does not support snapshots, and the log no longer has the entries that it needs");
    }

    public void HandleFetchEvent(StateInput input)
    {
        if (input.Fetch != _fetchId || !_isFetching)
            return;
        switch (input)
        {
            case StateProgressedInput fetchProgress:
                _currentFetch.Through = fetchProgress.LastIncludedIndex;
                _core.SnapshotProgressed(fetchProgress.Bytes);
                break;
            case StateFetchedInput fetchedSnapshot when _core.ShouldInstallSnapshot(fetchedSnapshot.Description.Position):
                _isFetching = false;
                BeginInstall(fetchedSnapshot.Description.Position, fetchedSnapshot.Description.Configuration, hasState: true);
                break;
            case StateFailedInput fetchFailure:
                OnFetchFailed(fetchFailure.Reason);
                break;
            default:
                OnFetchFailed("the snapshot is already outdated");
                break;
        }
    }

    public void OnInstallRecordedInLog()
    {
        Invariant.Check(IsInstalling && !_isInstallRecordedInLog);
        _isInstallRecordedInLog = true;
        context.ApplySink.Install(_snapshotPosition, _snapshotConfiguration.Format, _snapshotHasState);
    }

    /// <inheritdoc cref="InstalledStateVerifier.DistrustIfMisplaced"/>
    public RaftKvException? DistrustIfMisplaced(MachineInstalledInput installed) =>
        InstalledStateVerifier.DistrustIfMisplaced(context, installed, _snapshotPosition, _snapshotConfiguration, _snapshotSender);

    public void OnMachineInstalled()
    {
        Invariant.Check(_isInstallRecordedInLog);
        _isInstallRecordedInLog = false;
        context.LogSink.EndInstall();
    }

    /// <summary>Resumes the core from the installed snapshot.</summary>
    /// <returns>The snapshot's position.</returns>
    public LogPosition CompleteInstall()
    {
        Invariant.Check(IsInstalling && !_isInstallRecordedInLog);
        (IsInstalling, _fetchFailureCount) = (false, 0);
        _core.SnapshotInstalled(_snapshotPosition, _snapshotConfiguration);
        context.DataGap?.OnSnapshotInstalled(_snapshotPosition.Index, _snapshotConfiguration, _snapshotHasState);
        context.Observer.Installed(_snapshotPosition);
        return _snapshotPosition;
    }

    public void AbandonFetch()
    {
        if (_isFetching)
            context.Transport.StopFetching(context.Options.Group);
        _isFetching = false;
    }

    private void BeginInstall(LogPosition position, Configuration configuration, bool hasState)
    {
        if (!_core.ShouldInstallSnapshot(position))
            return;
        (_snapshotPosition, _snapshotConfiguration, _snapshotHasState, IsInstalling) = (position, configuration, hasState, true);
        context.Host.BeforeStoringConfiguration(hasState ? _currentFetch.Leader : _core.Leader, configuration);
        context.LogSink.BeginInstall(position, configuration);
    }

    private void OnFetchFailed(string reason)
    {
        _isFetching = false;
        _fetchFailureCount++;
        context.Observer.InstallFailed(reason);
        _core.SnapshotFailed();
    }

    // Rotates through the members after failures. Any member's snapshot is as good as the leader's, and one member may have undetected damage in its
    // file. A member with an empty log knows only the leader, so it takes the other members from the offer.
    private NodeId ChooseSourceMember(SnapshotOrder request)
    {
        Configuration snapshotConfiguration = request.Configuration;
        List<NodeId> sources = [request.From];
        foreach (NodeId member in snapshotConfiguration.Members())
        {
            bool hasState = !snapshotConfiguration.IsWitness(member) && !snapshotConfiguration.Joining.Contains(member);
            if (hasState && member != request.From && member != context.Options.Self)
                sources.Add(member);
        }
        if (_fetchFailureCount > 0)
            context.Host.OnMembersChanged(snapshotConfiguration);
        return sources[_fetchFailureCount % sources.Count];
    }
}
