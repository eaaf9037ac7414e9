using RaftKv.Raft.Reads;

namespace RaftKv.Raft.Roles;

/// <summary>
/// The period in which no other leader can be elected, so reads need no heartbeat round (thesis 6.4.1). Voters refuse to vote for an election timeout
/// after a heartbeat. The lease is measured from when the heartbeat was sent, so it cannot outlast their promise.
/// </summary>
internal sealed class LeaderLease(Protocol protocol)
{
    // Allows for rounding: up to one tick when the round was sent, and up to one tick now.
    private const int RoundingMarginTicks = 2;
    private const long NeverRenewedTick = long.MinValue / 2;

    private readonly Queue<SentHeartbeatRound> _sentRounds = new();
    private long _renewedAtTick = NeverRenewedTick;

    public bool IsHeld =>
        protocol.CurrentTick - _renewedAtTick + RoundingMarginTicks + protocol.Options.LeaseDriftTicks <= protocol.Options.ElectionTicks;

    public void OnHeartbeatRoundSent(long round)
    {
        _sentRounds.Enqueue(new SentHeartbeatRound(round, protocol.CurrentTick));
        if (_sentRounds.Count > (2 * protocol.Options.ElectionTicks) + LeaderReadQueue.RoundsInFlightMax)
            _sentRounds.Dequeue();
    }

    /// <summary>Ends the lease. Responses to rounds that were already sent do not renew it.</summary>
    public void Revoke()
    {
        _sentRounds.Clear();
        _renewedAtTick = NeverRenewedTick;
    }

    public void OnHeartbeatRoundConfirmed(long round)
    {
        while (_sentRounds.TryPeek(out SentHeartbeatRound sentRound) && sentRound.Round <= round)
            _renewedAtTick = _sentRounds.Dequeue().Tick;
    }

    private readonly record struct SentHeartbeatRound(long Round, long Tick);
}
