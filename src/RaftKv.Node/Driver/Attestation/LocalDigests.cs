using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>
/// Each member's side of state comparison. Keeps the latest local digests, sends them to the leader, and checks them against the majority's.
/// </summary>
internal sealed class LocalDigests(NodeDriverOptions options, ITransport transport)
{
    private const int DigestsMax = 8;

    // A digest without a verdict is resent with exponential backoff between these bounds, and then abandoned.
    private const int PauseTicksMin = 10;
    private const int PauseTicksMax = 160;

    private readonly List<AttestedInput> _digests = [];
    private AttestedInput? _awaitingVerdict;
    private long _resendAt;
    private int _backoffTicks;

    // The start of the next slice, if all slices from the beginning of the state have matched. Null after a gap.
    private ReadOnlyMemory<byte>? _verifiedUpTo;

    /// <summary>The slice in which the local state differs from the majority's, or null.</summary>
    public AttestedInput? Diverged { get; private set; }

    /// <summary>Whether consecutive slices that cover the whole state have matched.</summary>
    public bool IsFullyVerified { get; private set; }

    public void Add(AttestedInput local, NodeId leader, long nowTick)
    {
        _digests.Add(local);
        if (_digests.Count > DigestsMax)
            _digests.RemoveAt(0);
        (_awaitingVerdict, _backoffTicks, _resendAt) = (local, PauseTicksMin, nowTick + PauseTicksMin);
        SendToLeader(local, leader);
    }

    public void Tick(NodeId leader, long nowTick)
    {
        if (_awaitingVerdict is not { } local || nowTick < _resendAt)
            return;
        SendToLeader(local, leader);
        _backoffTicks *= 2;
        _resendAt = nowTick + _backoffTicks;
        if (_backoffTicks > PauseTicksMax)
            _awaitingVerdict = null;
    }

    /// <summary>
    /// Compares the majority's digest with the local one. Ignores a slice that was not computed in this session from the current state.
    /// </summary>
    /// <returns>Whether the digests were compared and are equal.</returns>
    public bool CompareWithMajority(LogPosition position, ReadOnlySpan<byte> majority)
    {
        int at = _digests.FindIndex(digest => digest.Position == position);
        if (at < 0)
            return false;
        AttestedInput local = _digests[at];
        _digests.RemoveAt(at);
        if (_awaitingVerdict == local)
            _awaitingVerdict = null;
        if (!local.Digest.Span.SequenceEqual(majority))
        {
            Diverged ??= local;
            return false;
        }
        if (local.From.IsEmpty || (_verifiedUpTo is { } next && next.Span.SequenceEqual(local.From.Span)))
            _verifiedUpTo = local.Next;
        else
            _verifiedUpTo = null;
        IsFullyVerified |= _verifiedUpTo is { IsEmpty: true };
        return true;
    }

    /// <summary>Discards all findings about the old state after a snapshot has replaced it.</summary>
    public void Reset()
    {
        _digests.Clear();
        (_awaitingVerdict, _verifiedUpTo, Diverged) = (null, null, null);
    }

    private void SendToLeader(AttestedInput local, NodeId leader)
    {
        if (leader != options.Self && leader != NodeId.None)
            transport.SendAttestation(leader, new SliceNotice(options.Group, local.Position, options.Incarnation, local.Digest));
    }
}
