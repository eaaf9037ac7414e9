using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver.Requests;

/// <summary>Compares the heartbeats of the main connection with their copies on the urgent one, which shows how far the main one lags.</summary>
internal sealed class HeartbeatCopyTracker(DriverContext context)
{
    private (Term Term, long Round) _lastOriginal;

    // A copy whose original has not arrived.
    private (Term Term, long Round, long ReceivedAtTick)? _awaitedOriginal;
    private (Term Term, long Round) _lastCopy;
    private long _lastMeasuredLagTicks;

    /// <summary>The least number of ticks by which the leader's entries are late.</summary>
    public long LagTicks =>
        _awaitedOriginal is { } awaited && awaited.Term == context.Core.Term ? context.State.CurrentTick - awaited.ReceivedAtTick : 0;

    /// <summary>Like <see cref="LagTicks"/>, but it keeps the last measured lag until the originals have caught up with the copies.</summary>
    public long RecentLagTicks => Math.Max(LagTicks, _lastCopy.Term == context.Core.Term ? _lastMeasuredLagTicks : 0);

    /// <summary>Records a message. Returns false for a copy that follows its original, because it could wake a follower that has quiesced.</summary>
    public bool Accepts(Message message, bool isUrgentCopy)
    {
        if (message is not Heartbeat heartbeat || heartbeat.Term < context.Core.Term)
            return true;
        if (!isUrgentCopy)
        {
            if (heartbeat.Round > 0)
                _lastOriginal = (heartbeat.Term, heartbeat.Round);
            if (heartbeat.Quiesce || heartbeat.Round >= _awaitedOriginal?.Round)
            {
                _lastMeasuredLagTicks = LagTicks;
                _awaitedOriginal = null;
            }
            if (heartbeat.Quiesce || heartbeat.Term != _lastCopy.Term || heartbeat.Round >= _lastCopy.Round)
                _lastMeasuredLagTicks = 0;
            return true;
        }
        if (heartbeat.Term == _lastOriginal.Term && heartbeat.Round <= _lastOriginal.Round)
            return false;
        _lastCopy = (heartbeat.Term, heartbeat.Round);
        if (_awaitedOriginal?.Term != heartbeat.Term)
            _awaitedOriginal = (heartbeat.Term, heartbeat.Round, context.State.CurrentTick);
        return true;
    }
}
