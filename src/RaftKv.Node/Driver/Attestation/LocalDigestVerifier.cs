using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Notices;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Driver.Attestation;

/// <summary>
/// Each member's side of state comparison. Keeps the latest local digests, sends them to the leader, and checks them against the majority's.
/// </summary>
internal sealed class LocalDigestVerifier(NodeDriverOptions options, ITransport transport)
{
    private const int RetainedDigestsMax = 8;

    // A digest without a verdict is resent with exponential backoff between these bounds, and then abandoned.
    private const int ResendBackoffTicksMin = 10;
    private const int ResendBackoffTicksMax = 160;

    private readonly List<AttestedInput> _digests = [];
    private AttestedInput? _unconfirmedDigest;
    private long _resendAtTick;
    private int _resendBackoffTicks;

    // The start of the next slice, if all slices from the beginning of the state have matched. Null after a gap.
    private ReadOnlyMemory<byte>? _nextUnverifiedSliceStart;

    /// <summary>The slice in which the local state differs from the majority's, or null.</summary>
    public AttestedInput? DivergedSlice { get; private set; }

    /// <summary>Whether consecutive slices that cover the whole state have matched.</summary>
    public bool HasWholeStateMatched { get; private set; }

    public void RecordAndSendToLeader(AttestedInput localDigest, NodeId leader, long nowTick)
    {
        _digests.Add(localDigest);
        if (_digests.Count > RetainedDigestsMax)
            _digests.RemoveAt(0);
        (_unconfirmedDigest, _resendBackoffTicks, _resendAtTick) = (localDigest, ResendBackoffTicksMin, nowTick + ResendBackoffTicksMin);
        SendToLeader(localDigest, leader);
    }

    public void Tick(NodeId leader, long nowTick)
    {
        if (_unconfirmedDigest is not { } localDigest || nowTick < _resendAtTick)
            return;
        SendToLeader(localDigest, leader);
        _resendBackoffTicks *= 2;
        _resendAtTick = nowTick + _resendBackoffTicks;
        if (_resendBackoffTicks > ResendBackoffTicksMax)
            _unconfirmedDigest = null;
    }

    /// <summary>
    /// Compares the majority's digest with the local one. Ignores a slice that was not computed in this session from the current state.
    /// </summary>
    /// <returns>Whether the digests were compared and are equal.</returns>
    public bool CompareWithMajority(LogPosition position, ReadOnlySpan<byte> majorityDigest)
    {
        int index = _digests.FindIndex(digest => digest.Position == position);
        if (index < 0)
            return false;
        AttestedInput localDigest = _digests[index];
        _digests.RemoveAt(index);
        if (_unconfirmedDigest == localDigest)
            _unconfirmedDigest = null;
        if (!localDigest.Digest.Span.SequenceEqual(majorityDigest))
        {
            DivergedSlice ??= localDigest;
            return false;
        }
        if (localDigest.From.IsEmpty
            || (_nextUnverifiedSliceStart is { } expectedSliceStart && expectedSliceStart.Span.SequenceEqual(localDigest.From.Span)))
            _nextUnverifiedSliceStart = localDigest.Next;
        else
            _nextUnverifiedSliceStart = null;
        HasWholeStateMatched |= _nextUnverifiedSliceStart is { IsEmpty: true };
        return true;
    }

    /// <summary>Discards all findings about the old state after a snapshot has replaced it.</summary>
    public void Reset()
    {
        _digests.Clear();
        (_unconfirmedDigest, _nextUnverifiedSliceStart, DivergedSlice) = (null, null, null);
    }

    private void SendToLeader(AttestedInput localDigest, NodeId leader)
    {
        if (leader != options.Self && leader != NodeId.None)
            transport.SendAttestation(leader, new SliceNotice(options.Group, localDigest.Position, options.Incarnation, localDigest.Digest));
    }
}
