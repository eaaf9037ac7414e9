using RaftKv.Node.Persistence;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>
/// The leader's side of state comparison. Appends a log entry for each slice, collects the members' digests, and announces the majority's digest.
/// </summary>
/// <remarks>
/// The majority is counted among all voters that store data, whether or not they respond. Without a majority, the correct state is unknown and
/// nothing is rebuilt. Only entries that this leader appended in its current term are compared, so a stale digest is never counted.
/// </remarks>
internal sealed class AttestationRounds(NodeDriverOptions options, ITransport transport, INodeObserver observer)
{
    // A lagging member may respond up to this many rounds late.
    private const int RoundsMax = 8;

    private readonly List<AttestationRound> _rounds = [];
    private Configuration _configuration = Configuration.Empty;
    private Term _term;
    private long _dueAt;
    private long _lastRequestId;
    private bool _awaitsLocalDigest;

    // Three fields: the start of the next slice, the log entry of the last slice, and whether other entries were appended during this pass.
    private ReadOnlyMemory<byte> _nextSlice;
    private LogIndex _lastSliceIndex;
    private bool _hasNewEntries;
    private bool _isPassRunning;

    private bool _isPassDisputed;

    /// <summary>Whether the members' states differ with no majority. Stays true until a whole pass finds no such slice.</summary>
    public bool IsDisputed { get; private set; }

    public void SetConfiguration(Configuration configuration) => _configuration = configuration;

    /// <summary>Proposes the next slice when it is due and there is something new to compare.</summary>
    public void Tick(long nowTick, RaftCore core, LogIndex applied, LogFormat active)
    {
        if (options.AttestationTicks == 0 || core.Role != Role.Leader || active.Library < LibraryFormat.Attestations)
        {
            (_term, IsDisputed) = (Term.Zero, false);
            return;
        }
        if (_term != core.Term)
            Begin(core.Term, nowTick);
        // An idle group stops comparing after one whole pass, so that it can quiesce.
        bool hasWork = _isPassRunning || applied > _lastSliceIndex;
        if (nowTick < _dueAt || _awaitsLocalDigest || !hasWork || AttestationRound.CountDataMembers(_configuration, _configuration.Members()) < 2)
            return;
        // Repeat a slice whose digests differ until the missing members have responded.
        if (_rounds.Count > 0 && _rounds[^1].IsUndecided(_configuration))
            _nextSlice = _rounds[^1].From;
        ProposeResult result = core.Propose(++_lastRequestId, CommandEnvelope.Attestation(_nextSlice.Span));
        if (result.Status != ProposeStatus.Appended)
            return;
        _dueAt = nowTick + options.AttestationTicks;
        _awaitsLocalDigest = true;
        if (_nextSlice.IsEmpty)
            (IsDisputed, _isPassDisputed) = (IsDisputed && _isPassDisputed, false);
        _rounds.Add(new AttestationRound(result.Position, _nextSlice));
        if (_rounds.Count > RoundsMax)
            _rounds.RemoveAt(0);
    }

    /// <summary>Records the local digest, which also gives the start of the next slice.</summary>
    /// <returns>The majority's digest, or empty if there is no majority yet.</returns>
    public ReadOnlyMemory<byte> RecordLocalDigest(AttestedInput local)
    {
        if (_term == Term.Zero || Find(local.Position) is not { } round)
            return default;
        if (round == _rounds[^1])
        {
            _awaitsLocalDigest = false;
            _hasNewEntries |= !local.From.IsEmpty && local.Position.Index != _lastSliceIndex.Next;
            (_nextSlice, _lastSliceIndex) = (local.Next, local.Position.Index);
            bool isPassComplete = _nextSlice.IsEmpty;
            _isPassRunning = !isPassComplete || _hasNewEntries;
            _hasNewEntries &= !isPassComplete;
        }
        RecordDigest(options.Self, local.Digest, round);
        return round.Majority;
    }

    /// <summary>Records another member's digest.</summary>
    /// <returns>The majority's digest if this one completed the majority; otherwise empty.</returns>
    public ReadOnlyMemory<byte> RecordDigest(NodeId from, SliceNotice notice)
    {
        long incarnation = _configuration.IncarnationOf(from);
        bool isEligible = _configuration.IsMember(from) && !_configuration.IsWitness(from)
            && (incarnation == 0 || incarnation == notice.Incarnation);
        if (_term == Term.Zero || !isEligible || Find(notice.Position) is not { } round)
            return default;
        bool hadMajority = !round.Majority.IsEmpty;
        RecordDigest(from, notice.Digest, round);
        if (hadMajority)
            SendVerdict(from, round);
        return hadMajority ? default : round.Majority;
    }

    private void RecordDigest(NodeId from, ReadOnlyMemory<byte> digest, AttestationRound round)
    {
        if (round.RecordDigest(from, digest, _configuration))
        {
            foreach (NodeId member in _configuration.Members())
            {
                if (member != options.Self && !_configuration.IsWitness(member))
                    SendVerdict(member, round);
            }
        }
        else if (round.TryMarkDisputed(_configuration))
        {
            bool isNewDispute = !IsDisputed;
            IsDisputed = _isPassDisputed = true;
            if (isNewDispute)
                observer.StateDisputed(round.Position, round.Describe());
        }
    }

    private void SendVerdict(NodeId member, AttestationRound round) =>
        transport.SendAttestation(member, new VerdictNotice(options.Group, round.Position, round.Majority));

    private void Begin(Term term, long nowTick)
    {
        (_term, _dueAt, _awaitsLocalDigest, _nextSlice, _lastSliceIndex, _hasNewEntries, _isPassRunning) =
            (term, nowTick + options.AttestationTicks, false, default, LogIndex.Zero, false, false);
        _rounds.Clear();
    }

    private AttestationRound? Find(LogPosition position) => _rounds.Find(round => round.Position == position);
}
