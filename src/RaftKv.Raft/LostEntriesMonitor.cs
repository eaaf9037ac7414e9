using RaftKv.Raft.Messages;
using RaftKv.Raft.Roles;

namespace RaftKv.Raft;

/// <summary>Warns once if heartbeats show that this member has lost acknowledged entries. It never changes what the protocol does.</summary>
/// <remarks>
/// A member with a new disk refuses heartbeats too, until the leader readmits it. So unless the log records this disk, only lasting refusals count.
/// </remarks>
internal sealed class LostEntriesMonitor(Protocol protocol, Action<LoopWarningKind, string> warn)
{
    private const int ReadmissionElectionTimeouts = 10;

    private long? _firstRefusalTick;
    private bool _hasWarned;

    public void OnHeartbeat(Heartbeat heartbeat, ReceiveStatus status)
    {
        if (status == ReceiveStatus.Accepted)
            _firstRefusalTick = null;
        if (status != ReceiveStatus.IndexPastEnd || _hasWarned)
            return;
        _firstRefusalTick ??= protocol.CurrentTick;
        long recordedIncarnation = protocol.Configuration.IncarnationOf(protocol.Self);
        _hasWarned = recordedIncarnation == 0
            ? protocol.CurrentTick - _firstRefusalTick >= (long)ReadmissionElectionTimeouts * protocol.Options.ElectionTicks
            : recordedIncarnation == protocol.Options.Incarnation;
        if (!_hasWarned)
            return;
        warn(LoopWarningKind.AcknowledgedEntriesLost,
            $"Member {protocol.Self} has acknowledged entry {heartbeat.Commit}, but its log ends at {protocol.Log.LastIndex}, so it refuses the "
            + "leader's heartbeats. Set its data aside, and start it with an empty disk and a new incarnation. Check that the loop sends "
            + "Ready.SendAfterPersist only after the flush.");
    }
}
