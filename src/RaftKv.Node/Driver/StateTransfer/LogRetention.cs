using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>
/// Decides how much of the log's prefix can be released: the entries that are in a durable local checkpoint and that every member has durably
/// applied. If the state machine supports snapshots, a member that lags by more than a limit is not waited for, and gets a snapshot instead.
/// </summary>
internal sealed class LogRetention
{
    // Even a few entries are worth releasing if they total this many bytes.
    private const long ReleaseBytesMin = 4 * 1024 * 1024;

    private readonly SortedList<NodeId, LogIndex> _peersApplied = [];
    private readonly LogTailTracker _tail;
    private readonly LogTailTracker _tailWhenLow;
    private readonly long _keptWhenLow;
    private readonly Func<bool>? _isLowOnSpace;
    private readonly Func<LogIndex>? _erasedThrough;

    // One index for every ReleaseBytesMin bytes of unreleased entries.
    private readonly Queue<LogIndex> _marks = [];
    private readonly Func<bool>? _isShortOfSpace;
    private readonly int _shortTicksMax;
    private readonly NodeId _self;
    private readonly long _entriesMin;
    private readonly bool _supportsSnapshots;
    private readonly bool _isAutomatic;
    private bool _isWitness;
    private bool _isExcluded;
    private LogIndex _machineDurable;
    private LogIndex _released;
    private bool _isReleasing;
    private long _bytesSinceMark;
    private long _hadSpaceAt;

    public LogRetention(NodeDriverOptions options, RaftStatus start)
    {
        _self = options.Self;
        _entriesMin = options.ReleaseEntriesMin;
        _supportsSnapshots = options.GivesState;
        _isAutomatic = options.Voters > 0;
        (_isShortOfSpace, _shortTicksMax) = (options.IsShortOfSpace, 2 * options.ElectionTicks);
        _machineDurable = options.MachineDurable.Index;
        _released = start.Base.Index;
        _tail = new LogTailTracker(start.Applied, options.LogBytesKeptMax);
        (_isLowOnSpace, _keptWhenLow) = (options.IsLowOnSpace, options.LogBytesKeptWhenLow);
        _erasedThrough = options.ErasedThrough;
        _tailWhenLow = new LogTailTracker(start.Applied, Math.Min(options.LogBytesKeptMax, _keptWhenLow));
        Transfers = new OutgoingTransfers(options);
        SetConfiguration(start.Configuration);
    }

    /// <summary>The snapshots that are being sent. Their receivers need the entries that follow.</summary>
    public OutgoingTransfers Transfers { get; }

    public void Checkpointed(LogIndex durable) => _machineDurable = LogIndex.Max(_machineDurable, durable);

    public void PeerApplied(NodeId peer, LogIndex applied)
    {
        // Reports may arrive out of order, and a durable index never decreases.
        if (_peersApplied.TryGetValue(peer, out LogIndex known))
        {
            _peersApplied[peer] = LogIndex.Max(known, applied);
            Transfers.AllApplied(SlowestPeer()!.Value);
        }
    }

    /// <summary>Accounts for entries that are about to be applied.</summary>
    public void Applying(ReadOnlySpan<Entry> entries)
    {
        _tail.Add(entries);
        _tailWhenLow.Add(entries);
        foreach (Entry entry in entries)
        {
            Transfers.Applying(entry.SizeBytes);
            _bytesSinceMark += entry.SizeBytes;
            if (_bytesSinceMark < ReleaseBytesMin)
                continue;
            _marks.Enqueue(entry.Index);
            _bytesSinceMark = 0;
        }
    }

    /// <summary>Stops tracking removed members. A new member is assumed to need the whole log.</summary>
    public void SetConfiguration(Configuration configuration)
    {
        // With automatic membership, learners get no announcements from each other.
        bool tracksLearners = !_isAutomatic || configuration.IsVoter(_self);
        NodeId[] members = [.. configuration.Members().Where(member => tracksLearners || configuration.IsVoter(member))];
        for (int i = _peersApplied.Count - 1; i >= 0; i--)
        {
            if (!members.Contains(_peersApplied.GetKeyAtIndex(i)))
                _peersApplied.RemoveAt(i);
        }
        foreach (NodeId member in members)
        {
            if (member != _self)
                _peersApplied.TryAdd(member, LogIndex.Zero);
        }
        _isWitness = configuration.IsWitness(_self);
        _isExcluded = !_isAutomatic && !configuration.IsMember(_self);
    }

    public void Released(LogIndex through)
    {
        _released = LogIndex.Max(_released, through);
        _isReleasing = false;
        while (_marks.TryPeek(out LogIndex mark) && mark <= _released)
            _marks.Dequeue();
    }

    /// <summary>Called after a snapshot has replaced the log up to an entry.</summary>
    public void Installed(LogIndex through)
    {
        _released = through;
        _isReleasing = false;
        _tail.Reset(through);
        _tailWhenLow.Reset(through);
        _marks.Clear();
    }

    /// <summary>Returns the index up to which the local state machine no longer needs the log. A witness has no state to checkpoint.</summary>
    public LogIndex Durable(LogIndex applied) => _isWitness ? applied : LogIndex.Min(_machineDurable, applied);

    /// <summary>Returns the entry through which to release the log now, or null if a release is not worthwhile.</summary>
    public LogIndex? NextRelease(LogIndex applied, long nowTick)
    {
        bool isShortOfSpace = _isShortOfSpace?.Invoke() == true;
        if (!isShortOfSpace)
            _hadSpaceAt = nowTick;
        // Without snapshots, a replica that joins automatically needs the whole log.
        if (_isReleasing || (_isAutomatic && !_supportsSnapshots))
            return null;
        // Without the entries before its removal, a restarted member would wait to be admitted instead of stopping.
        if (_isExcluded)
            return null;
        LogIndex through = Durable(applied);
        // The limit applies to entries kept for other members, in addition to those that the local state machine needs. If the disk stays short of
        // space, none are kept for others. Puts are rejected meanwhile, so the running members have caught up.
        bool keepsNothing = nowTick - _hadSpaceAt > _shortTicksMax;
        bool isLowOnSpace = isShortOfSpace || _isLowOnSpace?.Invoke() == true;
        LogIndex keptFrom = !_supportsSnapshots ? LogIndex.Zero : keepsNothing ? through : isLowOnSpace ? _tailWhenLow.First : _tail.First;
        LogIndex erased = _erasedThrough?.Invoke() ?? LogIndex.Zero;
        keptFrom = LogIndex.Max(keptFrom, erased);
        Transfers.CancelErased(erased);
        if (SlowestPeer() is { } slowest)
            through = LogIndex.Min(through, LogIndex.Max(slowest, keptFrom));
        through = Transfers.Limit(through, spareBytes: keepsNothing ? ReleaseBytesMin : isLowOnSpace ? _keptWhenLow : null, nowTick);
        bool isLarge = _marks.TryPeek(out LogIndex mark) && mark <= through;
        if (through.Value - _released.Value < (isLowOnSpace || isLarge || _released < erased ? 1 : _entriesMin))
            return null;
        _isReleasing = true;
        return through;
    }

    // The lowest index that a peer has durably applied, or null if there are no peers.
    private LogIndex? SlowestPeer() => _peersApplied.Count == 0 ? null : _peersApplied.Values.Min();
}
