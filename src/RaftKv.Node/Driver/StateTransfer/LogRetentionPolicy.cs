using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.StateTransfer;

/// <summary>
/// Decides how much of the log's prefix can be released: the entries that are in a durable local checkpoint and that every member has durably
/// applied. If the state machine supports snapshots, a member that lags by more than a limit is not waited for, and gets a snapshot instead.
/// </summary>
internal sealed class LogRetentionPolicy
{
    // Even a few entries are worth releasing if they total this many bytes.
    private const long ReleaseBytesMin = 4 * 1024 * 1024;

    private readonly SortedList<NodeId, LogIndex> _appliedIndexByPeer = [];
    private readonly LogTailStartEstimator _retainedTail;
    private readonly LogTailStartEstimator _tailRetainedOnLowSpace;

    // Like _retainedTail, but at least as large as the cost of a snapshot.
    private readonly LogTailStartEstimator _tailForResponsiveFollowers;
    private readonly Func<IReadOnlyList<PeerStatus>> _getFollowers;
    private readonly int _unresponsiveTicksMax;
    private readonly long _lowSpaceRetainedBytes;
    private readonly IDriverHost _host;

    // One index for every ReleaseBytesMin bytes of unreleased entries.
    private readonly Queue<LogIndex> _releaseBoundaries = [];
    private readonly int _spaceShortageTicksMax;
    private readonly NodeId _self;
    private readonly long _releaseEntriesMin;
    private readonly bool _supportsSnapshots;
    private readonly bool _hasAutomaticMembership;
    private bool _isWitness;
    private bool _isOutsideConfiguration;
    private LogIndex _checkpointIndex;
    private LogIndex _releasedThrough;
    private bool _isReleasingLogPrefix;
    private long _bytesSinceReleaseBoundary;
    private long _lastTickWithEnoughSpace;

    public LogRetentionPolicy(NodeDriverOptions options, RaftStatus initialStatus, Func<IReadOnlyList<PeerStatus>> getFollowers)
    {
        _self = options.Self;
        _releaseEntriesMin = options.ReleaseEntriesMin;
        _supportsSnapshots = options.GivesState;
        _hasAutomaticMembership = options.Voters > 0;
        _host = options.Host;
        _spaceShortageTicksMax = 2 * options.ElectionTicks;
        _checkpointIndex = options.MachineDurable.Index;
        _releasedThrough = initialStatus.Base.Index;
        _retainedTail = new LogTailStartEstimator(initialStatus.Applied, options.LogBytesKeptMax);
        _tailForResponsiveFollowers = new LogTailStartEstimator(initialStatus.Applied, options.LogBytesKeptMax);
        _getFollowers = getFollowers;
        _unresponsiveTicksMax = options.ElectionTicks;
        _lowSpaceRetainedBytes = options.ReducedLogBytesKeptMax;
        _tailRetainedOnLowSpace = new LogTailStartEstimator(initialStatus.Applied, Math.Min(options.LogBytesKeptMax, _lowSpaceRetainedBytes));
        OutgoingSnapshots = new OutgoingSnapshotTracker(options);
        SetConfiguration(initialStatus.Configuration);
    }

    /// <summary>The snapshots that are being sent. Their receivers need the entries that follow.</summary>
    public OutgoingSnapshotTracker OutgoingSnapshots { get; }

    public void OnCheckpointed(LogIndex durableIndex) => _checkpointIndex = LogIndex.Max(_checkpointIndex, durableIndex);

    public void OnPeerApplied(NodeId peer, LogIndex appliedIndex)
    {
        // Reports may arrive out of order, and a durable index never decreases.
        if (_appliedIndexByPeer.TryGetValue(peer, out LogIndex previousAppliedIndex))
        {
            _appliedIndexByPeer[peer] = LogIndex.Max(previousAppliedIndex, appliedIndex);
            OutgoingSnapshots.OnAppliedByAllPeers(LowestPeerAppliedIndex()!.Value);
        }
    }

    /// <summary>Accounts for entries that are about to be applied.</summary>
    public void OnApplying(ReadOnlySpan<Entry> entries)
    {
        _retainedTail.Add(entries);
        _tailRetainedOnLowSpace.Add(entries);
        _tailForResponsiveFollowers.RaiseTailBytesTo(OutgoingSnapshots.SnapshotCostInLogBytes);
        _tailForResponsiveFollowers.Add(entries);
        foreach (Entry entry in entries)
        {
            OutgoingSnapshots.AddAppliedBytes(entry.SizeBytes);
            _bytesSinceReleaseBoundary += entry.SizeBytes;
            if (_bytesSinceReleaseBoundary < ReleaseBytesMin)
                continue;
            _releaseBoundaries.Enqueue(entry.Index);
            _bytesSinceReleaseBoundary = 0;
        }
    }

    /// <summary>Stops tracking removed members. A new member is assumed to need the whole log.</summary>
    public void SetConfiguration(Configuration configuration)
    {
        // With automatic membership, learners get no announcements from each other.
        bool tracksLearners = !_hasAutomaticMembership || configuration.IsVoter(_self);
        NodeId[] members = [.. configuration.Members().Where(member => tracksLearners || configuration.IsVoter(member))];
        for (int i = _appliedIndexByPeer.Count - 1; i >= 0; i--)
        {
            if (!members.Contains(_appliedIndexByPeer.GetKeyAtIndex(i)))
                _appliedIndexByPeer.RemoveAt(i);
        }
        foreach (NodeId member in members)
        {
            if (member != _self)
                _appliedIndexByPeer.TryAdd(member, LogIndex.Zero);
        }
        _isWitness = configuration.IsWitness(_self) && !_host.IsInherited(configuration);
        _isOutsideConfiguration = !_hasAutomaticMembership && !configuration.IsMember(_self);
    }

    public void OnReleased(LogIndex throughIndex)
    {
        _releasedThrough = LogIndex.Max(_releasedThrough, throughIndex);
        _isReleasingLogPrefix = false;
        while (_releaseBoundaries.TryPeek(out LogIndex boundary) && boundary <= _releasedThrough)
            _releaseBoundaries.Dequeue();
    }

    /// <summary>Called after a snapshot has replaced the log up to an entry.</summary>
    public void OnSnapshotInstalled(LogIndex throughIndex)
    {
        _releasedThrough = throughIndex;
        _isReleasingLogPrefix = false;
        _retainedTail.Reset(throughIndex);
        _tailRetainedOnLowSpace.Reset(throughIndex);
        _tailForResponsiveFollowers.Reset(throughIndex);
        _releaseBoundaries.Clear();
    }

    /// <summary>Returns the index up to which the local state machine no longer needs the log. A witness has no state to checkpoint.</summary>
    public LogIndex DurablyAppliedIndex(LogIndex appliedIndex) => _isWitness ? appliedIndex : LogIndex.Min(_checkpointIndex, appliedIndex);

    /// <summary>Returns the entry through which to release the log now, or null if a release is not worthwhile.</summary>
    public LogIndex? TryBeginRelease(LogIndex appliedIndex, long nowTick)
    {
        bool isShortOfSpace = _host.IsLogOrStateOutOfRoom;
        if (!isShortOfSpace)
            _lastTickWithEnoughSpace = nowTick;
        // Without snapshots, a replica that joins automatically needs the whole log.
        if (_isReleasingLogPrefix || (_hasAutomaticMembership && !_supportsSnapshots))
            return null;
        // Without the entries before its removal, a restarted member would wait to be admitted instead of stopping.
        if (_isOutsideConfiguration)
            return null;
        LogIndex releaseThroughIndex = DurablyAppliedIndex(appliedIndex);
        // Most ticks end here, because a release needs a new checkpoint.
        if (releaseThroughIndex <= _releasedThrough && OutgoingSnapshots.IsEmpty)
            return null;
        // The limit applies to entries kept for other members, in addition to those that the local state machine needs. If the disk stays short of
        // space, none are kept for others. Puts are rejected meanwhile, so the running members have caught up.
        bool retainsNoTail = nowTick - _lastTickWithEnoughSpace > _spaceShortageTicksMax;
        bool isInOrNearSpaceShortage = isShortOfSpace || _host.ShouldKeepLessLog;
        LogIndex firstRetainedIndex = !_supportsSnapshots ? LogIndex.Zero
            : retainsNoTail ? releaseThroughIndex
            : isInOrNearSpaceShortage ? _tailRetainedOnLowSpace.TailStartIndex
            : ExtendForResponsiveFollowers(_retainedTail.TailStartIndex);
        LogIndex erasureReleaseIndex = _host.ErasureReleaseIndex;
        firstRetainedIndex = LogIndex.Max(firstRetainedIndex, erasureReleaseIndex);
        OutgoingSnapshots.CancelOlderThanErasure(erasureReleaseIndex);
        if (LowestPeerAppliedIndex() is { } lowestPeerAppliedIndex)
            releaseThroughIndex = LogIndex.Min(releaseThroughIndex, LogIndex.Max(lowestPeerAppliedIndex, firstRetainedIndex));
        releaseThroughIndex = OutgoingSnapshots.LimitLogRelease(
            releaseThroughIndex, spareBytes: retainsNoTail ? ReleaseBytesMin : isInOrNearSpaceShortage ? _lowSpaceRetainedBytes : null, nowTick);
        if (releaseThroughIndex <= _releasedThrough)
            return null;
        _isReleasingLogPrefix = _host.TakeReleaseRequest() || isInOrNearSpaceShortage || _releasedThrough < erasureReleaseIndex
            || releaseThroughIndex.Value - _releasedThrough.Value >= _releaseEntriesMin
            || (_releaseBoundaries.TryPeek(out LogIndex boundary) && boundary <= releaseThroughIndex);
        return _isReleasingLogPrefix ? releaseThroughIndex : null;
    }

    // A follower with a slow disk always lags by the writes of its last flushes. A snapshot does not reduce that lag, and it loses the results of the
    // follower's pending writes. So the leader keeps the entries that a responsive follower has not acknowledged, up to the cost of a snapshot.
    private LogIndex ExtendForResponsiveFollowers(LogIndex firstRetainedIndex)
    {
        LogIndex retainedIndexMin = _tailForResponsiveFollowers.TailStartIndex;
        // Reading the followers' status allocates, so skip it when it cannot matter.
        if (retainedIndexMin >= firstRetainedIndex || LowestPeerAppliedIndex() >= firstRetainedIndex)
            return firstRetainedIndex;
        foreach (PeerStatus follower in _getFollowers())
        {
            if (follower.SilentTicks <= _unresponsiveTicksMax)
                firstRetainedIndex = LogIndex.Min(firstRetainedIndex, LogIndex.Max(follower.Match, retainedIndexMin));
        }
        return firstRetainedIndex;
    }

    // The lowest index that a peer has durably applied, or null if there are no peers.
    private LogIndex? LowestPeerAppliedIndex()
    {
        LogIndex? lowestIndex = null;
        for (int i = 0; i < _appliedIndexByPeer.Count; i++)
            lowestIndex = LogIndex.Min(_appliedIndexByPeer.GetValueAtIndex(i), lowestIndex ?? new LogIndex(long.MaxValue));
        return lowestIndex;
    }
}
