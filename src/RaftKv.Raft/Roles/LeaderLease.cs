namespace RaftKv.Raft.Roles;

/// <summary>
/// The period in which no other leader can be elected, so reads need no heartbeat round (thesis 6.4.1). Voters refuse to vote for an election timeout
/// after a heartbeat. The lease is measured from when the heartbeat was sent, so it cannot outlast their promise.
/// </summary>
internal sealed class LeaderLease(Protocol protocol)
{
    // Allows for rounding: up to one tick when the round was sent, and up to one tick now.
    private const int RoundingMarginTicks = 2;
    private const long Never = long.MinValue / 2;

    private readonly Queue<SentRound> _sent = new();
    private long _renewedAtTick = Never;

    public bool IsHeld => protocol.Now - _renewedAtTick + RoundingMarginTicks + protocol.Options.LeaseDriftTicks <= protocol.Options.ElectionTicks;

    public void OnRoundSent(long round)
    {
        _sent.Enqueue(new SentRound(round, protocol.Now));
        if (_sent.Count > 2 * protocol.Options.ElectionTicks)
            _sent.Dequeue();
    }

    /// <summary>Ends the lease. Responses to rounds that were already sent do not renew it.</summary>
    public void End()
    {
        _sent.Clear();
        _renewedAtTick = Never;
    }

    public void OnRoundConfirmed(long round)
    {
        while (_sent.TryPeek(out SentRound sent) && sent.Round <= round)
            _renewedAtTick = _sent.Dequeue().Tick;
    }

    private readonly record struct SentRound(long Round, long Tick);
}
