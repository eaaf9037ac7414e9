using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Notices;
using RaftKv.Node.Persistence;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Attestation;

/// <summary>
/// The leader's side of state comparison. Appends a log entry for each slice, collects the members' digests, and announces the majority's digest.
/// </summary>
/// <remarks>
/// The majority is counted among all voters that store data, whether or not they respond. Without a majority, the correct state is unknown and
/// nothing is rebuilt. Only entries that this leader appended in its current term are compared, so a stale digest is never counted.
/// </remarks>
internal sealed class StateDigestCoordinator(NodeDriverOptions options, ITransport transport, INodeObserver observer)
{
    // A lagging member may respond up to this many rounds late.
    private const int RetainedRoundsMax = 8;

    private readonly List<StateDigestRound> _rounds = [];
    private Configuration _configuration = Configuration.Empty;
    private Term _term;
    private long _nextRoundTick;
    private long _lastRequestId;
    private bool _awaitsLocalDigest;

    // Three fields: the start of the next slice, the log entry of the last slice, and whether other entries were appended during this pass.
    private ReadOnlyMemory<byte> _nextSliceStart;
    private LogIndex _lastSliceLogIndex;
    private bool _hasLogGrownDuringPass;
    private bool _isComparisonPassRunning;

    private bool _passLacksMajorityDigest;

    // Where the last slice of any leader ended. A new term continues there, because no term may last for a whole pass.
    private ReadOnlyMemory<byte> _resumeSliceStart = options.FirstSliceStart;

    /// <summary>Whether the members' states differ with no majority. Stays true until a whole pass finds no such slice.</summary>
    public bool StatesDifferWithoutMajority { get; private set; }

    public void SetConfiguration(Configuration configuration) => _configuration = configuration;

    /// <summary>Proposes the next slice when it is due and there is something new to compare.</summary>
    public void Tick(long nowTick, RaftCore core, LogIndex appliedIndex, LogFormat activeFormat)
    {
        if (options.AttestationTicks == 0 || core.Role != Role.Leader || activeFormat.Library < LibraryFormatVersions.FirstWithStateDigests)
        {
            _term = Term.Zero;
            StatesDifferWithoutMajority = false;
            return;
        }
        if (_term != core.Term)
            BeginTerm(core.Term, nowTick);
        // An idle group stops comparing after one whole pass, so that it can quiesce.
        bool hasWork = _isComparisonPassRunning || appliedIndex > _lastSliceLogIndex;
        if (nowTick < _nextRoundTick || _awaitsLocalDigest || !hasWork || IsPausing(nowTick)
            || StateDigestRound.CountNonWitnesses(_configuration, _configuration.Members()) < 2)
            return;
        if (_rounds.Count == 0)
            _nextSliceStart = _resumeSliceStart;
        // Repeat a slice whose digests differ until the missing members have responded.
        if (_rounds.Count > 0 && _rounds[^1].NeedsMoreDigestsToDecide(_configuration))
            _nextSliceStart = _rounds[^1].SliceStart;
        ProposeResult result = core.Propose(++_lastRequestId, CommandEnvelopeCodec.EncodeDigestRequest(_nextSliceStart.Span));
        if (result.Status != ProposeStatus.Appended)
            return;
        _nextRoundTick = nowTick + options.AttestationTicks;
        _awaitsLocalDigest = true;
        if (_nextSliceStart.IsEmpty)
        {
            StatesDifferWithoutMajority = StatesDifferWithoutMajority && _passLacksMajorityDigest;
            _passLacksMajorityDigest = false;
        }
        _rounds.Add(new StateDigestRound(result.Position, _nextSliceStart));
        if (_rounds.Count > RetainedRoundsMax)
            _rounds.RemoveAt(0);
    }

    /// <summary>Records the local digest, which also gives the start of the next slice.</summary>
    /// <returns>The majority's digest, or empty if there is no majority yet.</returns>
    public ReadOnlyMemory<byte> RecordLocalDigest(AttestedInput localDigest)
    {
        _resumeSliceStart = localDigest.Next;
        if (_term == Term.Zero || FindRound(localDigest.Position) is not { } round)
            return default;
        if (round == _rounds[^1])
        {
            _awaitsLocalDigest = false;
            round.Pause = localDigest.Pause;
            _hasLogGrownDuringPass |= !localDigest.From.IsEmpty && localDigest.Position.Index != _lastSliceLogIndex.Next;
            _nextSliceStart = localDigest.Next;
            _lastSliceLogIndex = localDigest.Position.Index;
            bool isPassComplete = _nextSliceStart.IsEmpty;
            _isComparisonPassRunning = !isPassComplete || _hasLogGrownDuringPass;
            _hasLogGrownDuringPass &= !isPassComplete;
        }
        RecordDigest(options.Self, localDigest.Digest, round);
        return round.MajorityDigest;
    }

    /// <summary>Records another member's digest.</summary>
    /// <returns>The majority's digest if this one completed the majority; otherwise empty.</returns>
    public ReadOnlyMemory<byte> RecordDigest(NodeId from, SliceNotice peerDigest)
    {
        long incarnation = _configuration.IncarnationOf(from);
        bool isEligible = _configuration.IsMember(from) && !_configuration.IsWitness(from)
            && (incarnation == 0 || incarnation == peerDigest.Incarnation);
        if (_term == Term.Zero || !isEligible || FindRound(peerDigest.Position) is not { } round)
            return default;
        bool hadMajority = !round.MajorityDigest.IsEmpty;
        RecordDigest(from, peerDigest.Digest, round);
        if (hadMajority)
            SendMajorityDigest(from, round);
        return hadMajority ? default : round.MajorityDigest;
    }

    // Digests that differ are settled at the full rate. The first interval of a pause is the usual one, which ends at _nextRoundTick.
    private bool IsPausing(long nowTick) =>
        _rounds is [.., { Pause: { } pause } lastRound] && nowTick < _nextRoundTick + ((pause.Intervals - 1L) * options.AttestationTicks)
        && !StatesDifferWithoutMajority && !lastRound.NeedsMoreDigestsToDecide(_configuration) && !pause.MustEnd();

    private void RecordDigest(NodeId from, ReadOnlyMemory<byte> digest, StateDigestRound round)
    {
        if (round.RecordDigest(from, digest, _configuration))
        {
            foreach (NodeId member in _configuration.Members())
            {
                if (member != options.Self && !_configuration.IsWitness(member))
                    SendMajorityDigest(member, round);
            }
        }
        else if (round.TryMarkNoMajority(_configuration))
        {
            bool isNewDispute = !StatesDifferWithoutMajority;
            StatesDifferWithoutMajority = _passLacksMajorityDigest = true;
            if (isNewDispute)
                observer.StateDisputed(round.Position, round.Describe());
        }
    }

    private void SendMajorityDigest(NodeId member, StateDigestRound round) =>
        transport.SendAttestation(member, new VerdictNotice(options.Group, round.Position, round.MajorityDigest));

    private void BeginTerm(Term term, long nowTick)
    {
        _term = term;
        _nextRoundTick = nowTick + options.AttestationTicks;
        _awaitsLocalDigest = false;
        _nextSliceStart = default;
        _lastSliceLogIndex = LogIndex.Zero;
        _hasLogGrownDuringPass = false;
        _isComparisonPassRunning = false;
        _rounds.Clear();
    }

    private StateDigestRound? FindRound(LogPosition position) => _rounds.Find(round => round.Position == position);
}
