using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>
/// Each member's side of state comparison. Keeps the latest local digests, sends them to the leader, and checks them against the majority's.
/// </summary>
internal sealed class LocalDigests(NodeDriverOptions options, ITransport transport)
{
    private const int KeptMax = 8;

    // A digest without a verdict is resent with exponential backoff between these bounds, and then abandoned.
    private const int PauseTicksMin = 10;
    private const int PauseTicksMax = 160;

    private readonly List<AttestedInput> _kept = [];
    private AttestedInput? _unanswered;
    private long _resendAt;
    private int _pause;

    // The start of the next slice, if all slices from the beginning of the state have matched. Null after a gap.
    private ReadOnlyMemory<byte>? _soundUpTo;

    /// <summary>The slice in which the local state differs from the majority's, or null.</summary>
    public AttestedInput? Diverged { get; private set; }

    /// <summary>Whether consecutive slices that cover the whole state have matched.</summary>
    public bool IsWholeSound { get; private set; }

    public void Take(AttestedInput own, NodeId leader, long nowTick)
    {
        _kept.Add(own);
        if (_kept.Count > KeptMax)
            _kept.RemoveAt(0);
        (_unanswered, _pause, _resendAt) = (own, PauseTicksMin, nowTick + PauseTicksMin);
        Tell(own, leader);
    }

    public void Tick(NodeId leader, long nowTick)
    {
        if (_unanswered is not { } own || nowTick < _resendAt)
            return;
        Tell(own, leader);
        _pause *= 2;
        _resendAt = nowTick + _pause;
        if (_pause > PauseTicksMax)
            _unanswered = null;
    }

    /// <summary>
    /// Compares the majority's digest with the local one. Ignores a slice that was not computed in this session from the current state.
    /// </summary>
    /// <returns>Whether the digests were compared and are equal.</returns>
    public bool Judge(LogPosition position, ReadOnlySpan<byte> majority)
    {
        int at = _kept.FindIndex(kept => kept.Position == position);
        if (at < 0)
            return false;
        AttestedInput own = _kept[at];
        _kept.RemoveAt(at);
        if (_unanswered == own)
            _unanswered = null;
        if (!own.Digest.Span.SequenceEqual(majority))
        {
            Diverged ??= own;
            return false;
        }
        if (own.From.IsEmpty || (_soundUpTo is { } next && next.Span.SequenceEqual(own.From.Span)))
            _soundUpTo = own.Next;
        else
            _soundUpTo = null;
        IsWholeSound |= _soundUpTo is { IsEmpty: true };
        return true;
    }

    /// <summary>Discards all findings about the old state after a snapshot has replaced it.</summary>
    public void Replaced()
    {
        _kept.Clear();
        (_unanswered, _soundUpTo, Diverged) = (null, null, null);
    }

    private void Tell(AttestedInput own, NodeId leader)
    {
        if (leader != options.Self && leader != NodeId.None)
            transport.SendAttestation(leader, new SliceNotice(options.Group, own.Position, options.Incarnation, own.Digest));
    }
}
