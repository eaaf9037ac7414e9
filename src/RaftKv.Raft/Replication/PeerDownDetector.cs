namespace RaftKv.Raft.Replication;

/// <summary>Decides whether a peer counts as down, so that a witness may replace it in the quorum.</summary>
/// <remarks>
/// Lag is measured in rounds, as in thesis 4.2.1. A round ends when the peer has what the leader had on disk at the round's start. Comparing the two
/// logs directly would not work, because a returning peer is always slightly behind while writes continue without it.
/// </remarks>
internal sealed class PeerDownDetector
{
    private LogIndex _roundTargetIndex;
    private long _ticksInCatchUpRound;
    private bool _isUnreachable;

    public bool IsDown { get; private set; }

    /// <summary>Records that the peer has timed out or its process is gone. It counts as down until it responds and completes a round.</summary>
    public void MarkUnreachable() => (IsDown, _isUnreachable) = (true, true);

    public void OnResponse() => _isUnreachable = false;

    /// <param name="matchIndex">The last entry that is durable on the peer.</param>
    /// <param name="leaderDurableIndex">The last entry that is durable on the leader.</param>
    /// <param name="roundTicksMax">The duration of a round at which the peer counts as down.</param>
    public void Tick(LogIndex matchIndex, LogIndex leaderDurableIndex, int roundTicksMax)
    {
        bool isCatchUpRoundOverdue = ++_ticksInCatchUpRound >= roundTicksMax;
        if (matchIndex >= _roundTargetIndex)
            (IsDown, _roundTargetIndex, _ticksInCatchUpRound) = (isCatchUpRoundOverdue || _isUnreachable, leaderDurableIndex, 0);
        else
            IsDown |= isCatchUpRoundOverdue;
    }
}
